// Package backupjob defines a backup job: its settings, its schedule and its last result. A Job holds no secret.
package backupjob

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/jsonfile"
	"dfs/internal/vocab/leaveout"
	"dfs/internal/wire/jobpb"
)

// KeyPrefix and a job's name are the job's key in the catalog.
const KeyPrefix = "backup/job/"

// The frame of a stored job; see package jsonfile.
const (
	Magic   = "dfs-backup-job"
	Version = 1
)

const targetBytesMax = 1024

// LostCredentials is part of the Error of a job whose node lacks the credentials, as after it has got a new store.
const LostCredentials = "has lost the job's credentials"

// Retention has the numbers of backups to keep. The zero value keeps all.
type Retention struct {
	Last    int `json:"last,omitempty"`
	Daily   int `json:"daily,omitempty"`
	Weekly  int `json:"weekly,omitempty"`
	Monthly int `json:"monthly,omitempty"`
	Yearly  int `json:"yearly,omitempty"`
}

// KeepsLessThan reports whether r may expire a backup that old keeps.
func (r Retention) KeepsLessThan(old Retention) bool {
	if r == (Retention{}) {
		return false
	}
	return old == (Retention{}) || r.Last < old.Last || r.Daily < old.Daily || r.Weekly < old.Weekly ||
		r.Monthly < old.Monthly || r.Yearly < old.Yearly
}

// ReadBack says how much of its repository a job downloads to verify it.
type ReadBack string

// The amounts. Roots and the index are read in any case.
const (
	ReadBackAll  ReadBack = "" // new packs, and the old ones in turn
	ReadBackNew  ReadBack = "new"
	ReadBackNone ReadBack = "none"
)

// Unsettled describes a backup that is stored, but whose run has failed afterwards.
type Unsettled struct {
	Began    time.Time `json:"began"`
	Number   uint32    `json:"number"`
	Verified bool      `json:"verified"`
}

// Settings are what the user chooses.
type Settings struct {
	Name           string    `json:"name"`
	Target         string    `json:"target"`
	EverySeconds   int64     `json:"every_seconds"`
	At             string    `json:"at,omitempty"` // such as 03:00, in the node's time zone
	Keep           Retention `json:"keep"`
	BytesPerSecond int64     `json:"bytes_per_second,omitempty"`
	ReadBack       ReadBack  `json:"read_back,omitempty"`
	AllowForeign   bool      `json:"allow_foreign,omitempty"` // back up beside another file system's backups
	NoEncryption   bool      `json:"no_encryption,omitempty"` // an encrypted cluster may get a job without recipients
	KeyFile        string    `json:"key_file,omitempty"`      // on the job's node; the backup key was there at first
	LeaveOut       []string  `json:"leave_out,omitempty"`     // the folders whose large files are not backed up
}

// Job is an entry of the catalog. Its times are on the clock of its node.
type Job struct {
	Settings
	ID           string   `json:"id"` // changes when the job is added again
	Node         string   `json:"node"`
	Recipients   string   `json:"recipients_digest"` // a repository with other recipients is refused
	Repositories []string `json:"repositories"`      // the ids seen at the target, the latest first
	// Guarded makes a run refuse the repository of another file system or job. A job of release 0.3 only warns.
	Guarded bool `json:"guarded,omitempty"`

	Due       time.Time       `json:"due"` // of the next backup; only a good one advances it
	Running   bool            `json:"running"`
	Attempted time.Time       `json:"attempted,omitzero"` // when a run last began or ended
	Setbacks  int             `json:"setbacks,omitempty"` // consecutive runs that failed, found damage or have not ended
	LastGood  time.Time       `json:"last_good,omitzero"` // when the last run began that left a whole backup
	Error     string          `json:"error,omitempty"`    // of the last run
	Damage    string          `json:"damage,omitempty"`   // that the last verification found
	Doubt     string          `json:"doubt,omitempty"`    // why the last run has kept more than Keep says, with the remedy
	Unsettled Unsettled       `json:"unsettled,omitzero"`
	LeftOut   leaveout.Result `json:"left_out,omitzero"` // of the last backup
	// LeaveOutChanged says that the last backup was made with another LeaveOut, which LeftOut still counts.
	LeaveOutChanged bool `json:"leave_out_changed,omitempty"`
	// TargetFull says that Error is a lack of room.
	TargetFull bool `json:"target_full,omitempty"`

	// SharesDriveWith is TheStore, or the path of a pool disk of the job's node, if the target lay on a drive of that
	// when it was last opened. It is empty if dfs cannot tell.
	SharesDriveWith string `json:"shares_drive_with,omitempty"`
	Place
}

// Place says where a job's target was when it was last opened.
type Place struct {
	// ServerIsLocal says that the target's server was the job's own machine.
	ServerIsLocal bool `json:"server_is_local,omitempty"`
	// IsMountedShare says that the target was a directory of a server, such as one through NFS.
	IsMountedShare bool `json:"is_mounted_share,omitempty"`
}

// LeavesBox reports whether the job sends its backups to another machine.
func (j Job) LeavesBox() bool { return j.IsElsewhere(!path.IsAbs(j.Target)) }

// IsElsewhere reports whether a target with this place is on another machine.
func (p Place) IsElsewhere(isURL bool) bool { return (isURL || p.IsMountedShare) && !p.ServerIsLocal }

// TheStore is a value of Job.SharesDriveWith.
const TheStore = "store"

// NextMark divides a job's Doubt into the cause and the next step. A Doubt need not have it.
const NextMark = ". Next: "

// validName is compiled on first use, because that takes 1.5 MB and would delay the start of every command.
var validName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[\pL\pN][\pL\pN._-]{0,39}$`) })

// Validate checks all but the target's form and the rate.
func (s Settings) Validate() error {
	var why string
	switch _, badTime := time.Parse(atLayout, s.At); {
	case !validName().MatchString(s.Name):
		why = "a job's name has 1 to 40 letters, digits, dots, dashes and underscores, and starts with a letter or digit"
	case s.Target == "" || len(s.Target) > targetBytesMax:
		why = "the target must have 1 to 1024 bytes"
	case s.EverySeconds < 1 || s.EverySeconds > int64(everyMax/time.Second):
		why = "--every must be from 1s to 366d, such as 6h or 1d"
	case s.At != "" && badTime != nil:
		why = "--at must be a time from 00:00 to 23:59"
	case s.At != "" && s.Every()%day != 0:
		why = "--at needs whole days after --every, such as 1d or 7d"
	case min(s.Keep.Last, s.Keep.Daily, s.Keep.Weekly, s.Keep.Monthly, s.Keep.Yearly) < 0:
		why = "no --keep flag may be negative"
	case s.ReadBack != ReadBackAll && s.ReadBack != ReadBackNew && s.ReadBack != ReadBackNone:
		why = "--read-back must be all, new or none"
	case !isClean(s.LeaveOut): // monitors may get this error, so it names no path
		why = "the folders of --leave-out must be sorted paths from the root, none below another, and within the limits"
	default:
		return nil
	}
	return errors.New(errors.KindInvalid, "%s", why)
}

func isClean(paths []string) bool {
	clean, err := leaveout.Clean(paths)
	return err == nil && slices.Equal(clean, paths)
}

// IsUnencrypted reports whether the job's repository has no recipients. Their digest is all zeros then.
func IsUnencrypted(j Job) bool { return j.Recipients != "" && strings.Trim(j.Recipients, "0") == "" }

// Encode returns the job as it is sent and stored.
func (j Job) Encode() (*jobpb.Job, error) {
	b, err := jsonfile.Encode(Magic, Version, j)
	return &jobpb.Job{Document: b}, err
}

// Decode returns a valid job, or an error.
func Decode(document []byte) (j Job, _ error) {
	if err := jsonfile.Decode(document, Magic, Version, &j); err != nil {
		return Job{}, err
	}
	return j, j.Validate()
}

// Find returns the job with a name, or KindNotExist. The error omits the name, which may be a misplaced secret.
func Find(jobs []Job, name string) (Job, error) {
	for _, j := range jobs {
		if j.Name == name {
			return j, nil
		}
	}
	return Job{}, errors.New(errors.KindNotExist, "no backup job has that name: see dfs backup job ls")
}

// DecodeList decodes a listing.
func DecodeList(list *jobpb.ListResponse) ([]Job, error) {
	jobs := []Job{}
	for _, m := range list.GetJobs() {
		j, err := Decode(m.GetDocument())
		if err != nil {
			return nil, err
		}
		jobs = append(jobs, j)
	}
	return jobs, nil
}

// HasLostCredentials reports whether the last run has failed for that reason.
func (j Job) HasLostCredentials() bool { return strings.Contains(j.Error, LostCredentials) }
