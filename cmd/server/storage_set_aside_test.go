//go:build linux

package server_test

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
)

// allocatedBytes returns the disk space used by the files in dir, including space preallocated past the end of a file.
func allocatedBytes(dir string) (bytes int64) {
	_ = filepath.WalkDir(dir, func(_ string, e fs.DirEntry, err error) error {
		if err != nil {
			return nil
		}
		if info, err := e.Info(); err == nil {
			bytes += info.Sys().(*syscall.Stat_t).Blocks * 512
		}
		return nil
	})
	return bytes
}

func TestReservedSpaceIsReleasedAfterACrash(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	const reserved, keepSize = 16 << 20, 1
	configs, dir := bootstrapConfigs(t, 1), t.TempDir()
	configs[0].Cluster.Dir = dir
	nodes, clients := joinAll(t, configs)
	mustDo(t, clients[0], "SET", "k", "v")
	nodes[0].Stop()
	// Simulate a killed process, which leaves its preallocated space behind.
	segment, err := os.OpenFile(filepath.Join(dir, "data", "0000000000000000.log"), os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer segment.Close()
	if err := syscall.Fallocate(int(segment.Fd()), keepSize, 0, reserved); err != nil {
		t.Skip("this file system cannot reserve space:", err)
	}
	nodes, clients = joinAll(t, configs)
	mustDo(t, clients[0], "GET", "k")
	nodes[0].Stop()
	if n := allocatedBytes(filepath.Join(dir, "data")); n > reserved/2 {
		t.Errorf("one key occupies %d bytes", n)
	}
}

func TestFailedOverNodeKeepsItsDirectory(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	configs := bootstrapConfigs(t, 3)
	for i := range configs {
		configs[i].Cluster.Dir = t.TempDir()
	}
	nodes, clients := joinAll(t, configs)
	defer nodes[0].Stop()
	defer nodes[1].Stop()
	mustDo(t, clients[0], "SET", "k", "v")
	eventually(t, "the third node to be replicated", func() bool {
		st := status(t, clients[0])
		return len(st.Moves) == 0 && st.Nodes[2].Shards == 4 && len(st.Nodes[2].InSync) > 0 && len(st.Voters) == 3 &&
			st.Nodes[1].Shards == 4 && len(st.Nodes[1].InSync) > 0
	})
	nodes[2].Stop()
	eventually(t, "the failover", func() bool {
		for _, n := range status(t, clients[0]).Nodes {
			if n.Name == configs[2].Cluster.Name {
				return n.Shards == 0
			}
		}
		return false
	})
	nodes, _ = joinAll(t, configs[2:])
	defer nodes[0].Stop()
	if aside, _ := filepath.Glob(filepath.Join(configs[2].Cluster.Dir, "data-set-aside-*")); len(aside) > 0 {
		t.Errorf("data was set aside although nothing was lost: %v", aside)
	}
}

func TestDataThatMayBeTheLastCopyIsKeptWithinALimit(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	configs, dir := bootstrapConfigs(t, 1), t.TempDir()
	configs[0].Cluster.Dir = dir
	aside := func(i int) string { return filepath.Join(dir, fmt.Sprint("data-set-aside-", i)) }
	for i := range 4 {
		identity, created := filepath.Join(aside(i), "identity"), time.Unix(int64(1+i), 0)
		if err := errors.Join(os.Mkdir(aside(i), 0o700), os.WriteFile(identity, nil, 0o600),
			os.Chtimes(identity, created, created)); err != nil {
			t.Fatal(err)
		}
	}
	nodes, _ := joinAll(t, configs)
	eventually(t, "the oldest directories to be removed", func() bool {
		_, err := os.Stat(aside(1))
		return err != nil
	})
	nodes[0].Stop()
	if left, _ := filepath.Glob(filepath.Join(dir, "data-set-aside-*")); !slices.Equal(left,
		[]string{aside(2), aside(3)}) {
		t.Errorf("remaining directories: %v", left)
	}
}
