package raftnet

import (
	"reflect"
	"testing"
)

func TestCheckLibrary(t *testing.T) {
	if err := CheckLibrary(); err != nil {
		t.Error(err)
	}
	type good struct{ ShutdownCh chan struct{} }
	type renamed struct{ StopCh chan struct{} }
	type retyped struct{ ShutdownCh chan bool }
	queue := func(name string, future reflect.Type) reflect.StructField {
		return reflect.StructField{Name: name, PkgPath: "raft", Type: reflect.ChanOf(reflect.BothDir, reflect.PointerTo(future))}
	}
	for future, accepted := range map[reflect.Type]bool{
		reflect.TypeFor[good](): true, reflect.TypeFor[renamed](): false, reflect.TypeFor[retyped](): false,
	} {
		fields := []reflect.StructField{
			queue("applyCh", reflect.TypeFor[good]()), queue("configurationChangeCh", reflect.TypeFor[good]()),
			queue("leadershipTransferCh", future),
		}
		if err := checkFutures(reflect.StructOf(fields)); (err == nil) != accepted {
			t.Errorf("a future of type %v: %v", future, err)
		}
		if checkFutures(reflect.StructOf(fields[:2])) == nil {
			t.Error("a library without one of the queues is accepted")
		}
	}
}
