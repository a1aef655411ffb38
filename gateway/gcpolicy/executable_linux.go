package gcpolicy

import (
	"bufio"
	"bytes"
	"fmt"
	"os"
	"strings"
	"syscall"
)

// executablePages tracks the memory mappings of the executable. Startup reads most of them once, and those pages stay
// in the process's RSS until they are released. A released page that is needed again comes back from the page cache in
// microseconds.
type executablePages struct {
	loaded   bool
	mappings []addressRange
}

type addressRange struct{ start, end uintptr }

func (p *executablePages) release() {
	if !p.loaded {
		p.loaded = true
		p.mappings = findExecutableMappings()
	}
	for _, part := range p.mappings {
		// A failure is harmless.
		_, _, _ = syscall.Syscall(syscall.SYS_MADVISE, part.start, part.end-part.start, syscall.MADV_DONTNEED)
	}
}

// findExecutableMappings returns the executable's read-only mappings that were never modified, for example by a dynamic
// linker. It returns nil if /proc is unavailable.
func findExecutableMappings() (parts []addressRange) {
	exe, err := os.Executable()
	if err != nil {
		return nil
	}
	maps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		return nil
	}
	var current addressRange // end is 0 if the mapping is writable or belongs to another file
	lines := bufio.NewScanner(bytes.NewReader(maps))
	for lines.Scan() {
		line := lines.Text()
		if strings.HasPrefix(line, "Anonymous:") {
			if fields := strings.Fields(line); current.end != 0 && fields[1] == "0" {
				parts = append(parts, current)
			}
			continue
		}
		var from, to uintptr
		var mode string
		if n, _ := fmt.Sscanf(line, "%x-%x %s", &from, &to, &mode); n == 3 {
			current = addressRange{start: from}
			if mode[0] == 'r' && mode[1] == '-' && strings.HasSuffix(line, exe) {
				current.end = to
			}
		}
	}
	return parts
}
