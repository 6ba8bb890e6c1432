package disk

import (
	"context"
	"time"

	"dfs/pool/slot"
)

// ScrubPosition is the progress of a disk's periodic scrub.
type ScrubPosition struct {
	Started  time.Time      `json:"started"`           // when the last pass began
	Next     slot.SegmentID `json:"next,string"`       // where that pass goes on; 0 after its end
	Finished time.Time      `json:"finished,omitzero"` // when the last whole pass ended
	// Cloned is set from the first Open of a clone to the end of a pass. A clone may be incomplete in ways that its
	// summaries do not show.
	Cloned bool `json:"cloned,omitempty"`
}

// scrubFile is the content of scrub.json.
type scrubFile struct {
	ScrubPosition
	fingerprint // of the disk that was scrubbed
}

// fingerprint tells a disk from its clones, which have the same label. An unknown field is empty.
type fingerprint struct {
	LabelBirth string `json:"label_birth,omitempty"` // differs in a copy of the files
	Serial     string `json:"serial,omitempty"`      // differs in a copy of the device
}

func (f fingerprint) contradicts(other fingerprint) bool {
	differ := func(a, b string) bool { return a != "" && b != "" && a != b }
	return differ(f.LabelBirth, other.LabelBirth) || differ(f.Serial, other.Serial)
}

func (d *Disk) fingerprint() fingerprint {
	return fingerprint{LabelBirth: d.dir.Birth(labelName), Serial: d.Hardware.Serial}
}

// loadScrub sets the position during Open. The scrubs of its original say nothing about a clone, so that begins a pass.
func (d *Disk) loadScrub() {
	var file scrubFile
	if d.readJSON(scrubName, scrubMagic, &file) != nil {
		file = scrubFile{Started: d.label.Created}
	}
	d.status.Scrub, d.savedFingerprint = file.ScrubPosition, file.fingerprint
	if file.contradicts(d.fingerprint()) {
		d.status.Scrub = ScrubPosition{Started: time.Now().UTC(), Next: 1, Cloned: true}
	}
}

// SaveScrub stores the scrub's position. Status shows the position even after an error.
func (d *Disk) SaveScrub(ctx context.Context, position ScrubPosition) error {
	d.mu.Lock()
	d.status.Scrub = position
	d.mu.Unlock()
	return d.saveScrub(ctx, true)
}

// SaveFingerprint makes later clones of the disk recognisable. It writes only if scrub.json lacks the fingerprint.
func (d *Disk) SaveFingerprint(ctx context.Context) error { return d.saveScrub(ctx, false) }

func (d *Disk) saveScrub(ctx context.Context, hasMoved bool) error {
	return d.run(ctx, func() error {
		d.saving.Lock()
		defer d.saving.Unlock()
		file := scrubFile{d.Status().Scrub, d.fingerprint()}
		if !hasMoved && file.fingerprint == d.savedFingerprint {
			return nil
		}
		if err := d.writeJSON(scrubName, scrubMagic, file); err != nil {
			return d.checkWrite(err)
		}
		d.savedFingerprint = file.fingerprint
		return nil
	})
}
