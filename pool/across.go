package pool

// Across names the pool's failure domains.
type Across string

// The values of --across.
const (
	AcrossBoxes Across = "boxes"
	AcrossDisks Across = "disks"
)

// The values of --standby that name no disk.
const (
	StandbyAuto = "auto"
	StandbyOff  = "off"
)

// Spread is the operator's choice of failure domains, and of the standby's disk. A zero field changes nothing.
type Spread struct {
	Across          Across
	On              string // the home node, with AcrossDisks
	StoreIsMirrored *bool
	Standby         string // StandbyAuto, StandbyOff, or a pool disk as the operator has typed it
	FastCommits     *bool
}

// OfStandby returns the choices that concern the standby.
func (s Spread) OfStandby() Spread { return Spread{Standby: s.Standby, FastCommits: s.FastCommits} }
