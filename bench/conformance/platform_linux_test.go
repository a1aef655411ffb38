package conformance

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
)

// TestTargetRunsOnSelectedPlatform checks that TROUPE_TEST_PLATFORM takes effect. Otherwise the tests of another
// platform would pass without running its code.
func TestTargetRunsOnSelectedPlatform(t *testing.T) {
	node, platform := target.Start(t, target.Options{}), target.SelectedPlatform()
	awaitServing(t, NewPool(node.Addr))
	arch := runtime.GOARCH
	if platform == target.ARM64 {
		arch = "arm64"
	}
	if info := string(call(t, node.Addr, "INFO", "server").Text); !strings.Contains(info, "os:linux "+arch) {
		t.Errorf("the node does not run on %s:\n%s", arch, info)
	}

	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", node.PID)) // The pattern is valid.
	instances := 0
	for _, file := range files {
		if link, _ := os.Readlink(file); link == "anon_inode:[eventpoll]" {
			instances++
		}
	}
	// Go's runtime has one instance, and the epoll driver has another for each event loop.
	if portable := instances == 1; portable != (platform == target.Portable) {
		t.Errorf("the node has %d epoll instances on the platform %q", instances, platform)
	}
}
