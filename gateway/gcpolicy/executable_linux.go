package gcpolicy

import (
	"bufio"
	"bytes"
	"fmt"
	"os"
	"strings"
	"syscall"
)

// program is the parts of memory that show the program's own file. The start reads most
// of it once, and pages that were read count as the process's for ever, unless they are
// released: what is used again comes back from the system's cache in microseconds.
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
		// Nothing depends on whether it succeeds.
		_, _, _ = syscall.Syscall(syscall.SYS_MADVISE, part.start, part.end-part.start, syscall.MADV_DONTNEED)
	}
}

// findProgram returns the parts that nobody can write to, and that nobody has written to
// (a dynamic linker may have). It finds none where the system does not tell.
func findExecutableMappings() (parts []addressRange) {
	exe, err := os.Executable()
	if err != nil {
		return nil
	}
	maps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		return nil
	}
	var at addressRange // end is 0 if it is another file's, or may be written to
	lines := bufio.NewScanner(bytes.NewReader(maps))
	for lines.Scan() {
		line := lines.Text()
		if strings.HasPrefix(line, "Anonymous:") {
			if fields := strings.Fields(line); at.end != 0 && fields[1] == "0" {
				parts = append(parts, at)
			}
			continue
		}
		var from, to uintptr
		var mode string
		if n, _ := fmt.Sscanf(line, "%x-%x %s", &from, &to, &mode); n == 3 {
			at = addressRange{start: from}
			if mode[0] == 'r' && mode[1] == '-' && strings.HasSuffix(line, exe) {
				at.end = to
			}
		}
	}
	return parts
}
