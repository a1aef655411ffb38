package gcpolicy

import (
	"bufio"
	"bytes"
	"fmt"
	"os"
	"strings"
	"syscall"
)

// executablePages releases the resident pages of the executable. Startup touches most of those pages once, and they
// then count toward the process's RSS until they are released. If a released page is needed again, it is restored from
// the page cache in microseconds.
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
	for _, mapping := range p.mappings {
		// A failure is harmless.
		_, _, _ = syscall.Syscall(syscall.SYS_MADVISE, mapping.start, mapping.end-mapping.start, syscall.MADV_DONTNEED)
	}
}

// findExecutableMappings returns the executable's read-only mappings. It skips any mapping with modified pages, such as
// those relocated by a dynamic linker, because releasing them would discard the changes. It returns nil if /proc is
// unavailable.
func findExecutableMappings() (mappings []addressRange) {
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
				mappings = append(mappings, current)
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
	return mappings
}
