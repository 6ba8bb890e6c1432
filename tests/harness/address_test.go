package harness

import (
	"net"
	"os/exec"
	"sync"
	"testing"
)

// TestAddressesAreOnesOwn: no address is given out twice. Of three nodes two had the same once in some three thousand clusters.
func TestAddressesAreOnesOwn(t *testing.T) {
	seen := map[string]bool{}
	for range 500 {
		address := FreeAddress(t)
		if seen[address] {
			t.Fatalf("%s is given out twice", address)
		}
		seen[address] = true
	}
}

func TestAFreeAddressIsFreeWhileProcessesStart(t *testing.T) {
	var starts sync.WaitGroup
	defer starts.Wait()
	for range 4 {
		starts.Go(func() {
			for range 50 {
				if err := exec.Command("true").Run(); err != nil {
					t.Error(err)
				}
			}
		})
	}
	for range 500 {
		listener, err := net.Listen("tcp", FreeAddress(t))
		if err != nil {
			t.Fatal(err)
		}
		_ = listener.Close()
	}
}

func TestAPortWithAListenerIsNotFree(t *testing.T) {
	listener, err := net.Listen("tcp", FreeAddress(t))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.Close() }()
	if tryBinding(listener.Addr().(*net.TCPAddr).Port) == nil {
		t.Errorf("%v passes for free", listener.Addr())
	}
}
