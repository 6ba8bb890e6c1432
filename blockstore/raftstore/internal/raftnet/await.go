package raftnet

import (
	"reflect"

	"github.com/hashicorp/raft"

	"dfs/internal/base/errors"
)

// shutdownField is the field of raft's deferError on which Future.Error also waits.
const shutdownField = "ShutdownCh"

// Await returns the result of f, or raft.ErrRaftShutdown if giveUp is closed first.
//
// Raft never resolves a future that is queued when it shuts down, or that waits for an FSM that has stopped. Its
// futures have a channel for this case, but raft sets it in few of them. Await sets it by reflection.
func Await(f raft.Future, giveUp chan struct{}) error {
	// A future that failed at once is an errorFuture, which has no such field and does not block.
	if v := reflect.Indirect(reflect.ValueOf(f)); v.Kind() == reflect.Struct {
		if ch := v.FieldByName(shutdownField); ch.CanSet() {
			ch.Set(reflect.ValueOf(giveUp))
		}
	}
	return f.Error()
}

// CheckLibrary fails if the linked version of hashicorp/raft lacks the field that Await sets.
func CheckLibrary() error { return checkFutures(reflect.TypeFor[raft.Raft]()) }

// checkFutures finds the private future types as the elements of raft's queues.
func checkFutures(raftType reflect.Type) error {
	for _, name := range []string{"applyCh", "configurationChangeCh", "leadershipTransferCh"} {
		if queue, ok := raftType.FieldByName(name); !ok || !carriesShutdownField(queue.Type) {
			return errors.New(errors.KindInvalid, "this program was built with a version of hashicorp/raft whose futures in %s "+
				"have no %s, so it could hang at shutdown: build it with v1.7.3", name, shutdownField)
		}
	}
	return nil
}

func carriesShutdownField(queue reflect.Type) bool {
	if queue.Kind() != reflect.Chan || queue.Elem().Kind() != reflect.Pointer || queue.Elem().Elem().Kind() != reflect.Struct {
		return false
	}
	field := reflect.New(queue.Elem().Elem()).Elem().FieldByName(shutdownField)
	return field.CanSet() && field.Type() == reflect.TypeFor[chan struct{}]()
}
