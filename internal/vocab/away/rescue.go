package away

import (
	"context"
	"strconv"
)

// RescueFolderDenies has the permissions that a rescue folder must lack, so that only root, its owner, can write to it.
const RescueFolderDenies = 0o022

// RescueFolderName returns the nth name that is tried for the rescue folder, from 1: dfs-rescued, dfs-rescued-2, …
func RescueFolderName(n int) string {
	if n == 1 {
		return RescueFolder
	}
	return RescueFolder + "-" + strconv.Itoa(n)
}

// The suffixes in the name of a rescued file that may differ from what its writer last saw. A suffix stands in parentheses
// before the extension: "report (incomplete).odt".
const (
	// ChangedSuffix says that the file was changed or removed before its durable part was copied.
	ChangedSuffix = "changed meanwhile"
	// IncompleteSuffix says that some of the durable part could not be read. Zeros stand in its place.
	IncompleteSuffix = "incomplete"
	// SuspectSuffix says that the copy comes from memory that has failed a check. It may follow another suffix.
	SuspectSuffix = "suspect"
)

// MovesNote is the name of the file, in a rescue's folder, that lists the undone moves of directories.
const MovesNote = "undone moves.txt"

// RescueOptions make a file server rescue the files whose changes an ended session has lost.
type RescueOptions struct {
	// Host is part of the name of each rescue's folder.
	Host string
	// HeldBytesMax bounds the memory of the files that wait; 0 is the default.
	HeldBytesMax int64
	// Unsent, if set, makes the file server also rescue what earlier mounts have saved.
	Unsent *UnsentOptions
}

// Rescue reports and saves a file server's files that the cluster may lack. Only TrimCopy waits for the cluster.
type Rescue interface {
	// RescueState describes the rescues so far.
	RescueState() RescueState
	// DirtyFiles returns the files that would need a rescue if the session ended now.
	DirtyFiles() Files
	// UpdateCopy brings the provisional copy of the unsent files up to date. It needs RescueOptions.Unsent.
	UpdateCopy() CopyState
	// TrimCopy sends the changes that the provisional copy holds, and takes them out of it. It makes no copy.
	TrimCopy(ctx context.Context)
	// SaveUnsent stops the file server, and writes the files to the local disk. Call it once, before or after Close. It
	// needs RescueOptions.Unsent.
	SaveUnsent() Unsent
}

// Files counts files, and has the paths of the first few.
type Files struct {
	Count int      `json:"count"`
	First []string `json:"first,omitempty"`
}

// RescueState describes the rescues of one file server.
type RescueState struct {
	// Waiting are the files that exist only in memory.
	Waiting Files `json:"waiting"`
	// Failures counts the attempts that have left files waiting. Cause is the error of the last attempt, if it failed.
	Failures int    `json:"failures"`
	Cause    string `json:"cause,omitempty"`
	// Folder is the path of the folder that has last received a file, from the file system's root.
	Folder string `json:"folder,omitempty"`
}

// Unsaved is what a crash of a mount's process would lose.
type Unsaved struct {
	// Dirty are the files that have contents or a name which the live session has not made durable.
	Dirty  Files       `json:"dirty"`
	Rescue RescueState `json:"rescue"`
	// Sending says that dirty data is crossing the link.
	Sending bool `json:"sending,omitempty"`
	// InContact says that the leader answers.
	InContact bool `json:"in_contact,omitempty"`
	// LacksSession says that the last session has ended, and the next one has not begun.
	LacksSession bool `json:"lacks_session,omitempty"`
	// EndsOnRequest says that the mount knows activity.EndAttribute. A thin mount does not.
	EndsOnRequest bool `json:"ends_on_request,omitempty"`
	// EndsOnFence says that the mount has the option end-on-fence.
	EndsOnFence bool `json:"ends_on_fence,omitempty"`
}
