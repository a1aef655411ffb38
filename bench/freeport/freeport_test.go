package freeport

import (
	"fmt"
	"net"
	"testing"
)

func TestFind(t *testing.T) {
	seen := map[int]bool{}
	for range 50 {
		ports, err := Find(4)
		if err != nil || len(ports) != 4 {
			t.Fatal(ports, err)
		}
		for _, p := range ports {
			if seen[p] || p < firstPort || p >= firstPort+portCount {
				t.Errorf("port %d is a duplicate or out of range; already seen %v", p, seen)
			}
			seen[p] = true
		}
	}
}

// Find skips a port that is in use, even if only for UDP.
func TestFindSkipsUsedPorts(t *testing.T) {
	ports, err := Find(1)
	if err != nil {
		t.Fatal(err)
	}
	taken, err := net.ListenPacket("udp", fmt.Sprintf("127.0.0.1:%d", ports[0]))
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	next-- // make the search revisit the port
	if again, err := Find(1); err != nil || again[0] == ports[0] {
		t.Error(again, err)
	}
}

func TestFindSkipsBlocksOfOtherProcesses(t *testing.T) {
	ports, err := Find(1)
	if err != nil {
		t.Fatal(err)
	}
	block := ports[0] - ports[0]%blockSize
	held := claims[block]
	defer held.Close()
	delete(claims, block) // The listener now stands for another process's claim.
	next = block - firstPort
	if again, err := Find(1); err != nil || again[0]-again[0]%blockSize == block {
		t.Errorf("Find returned %v, %v; want a port outside the block at %d", again, err, block)
	}
}
