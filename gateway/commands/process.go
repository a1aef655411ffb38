package commands

import (
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/troupedb/troupe/gateway/gcpolicy"
)

// process is what the system tells of this process and its machine. It costs tens of
// microseconds to ask, so what never changes is asked once, and the rest a few times a
// second, as Redis does.
var process = processInfo{
	ID:          sync.OnceValue(os.Getpid),
	Executable:  sync.OnceValue(executable),
	SystemBytes: sync.OnceValue(systemBytes),
}

type processInfo struct {
	ID          func() int
	Executable  func() string // "" where the system does not tell, as in Redis
	SystemBytes func() int64  // the machine's memory, 0 where the system does not tell

	mu   sync.Mutex
	last processSample
}

// look is what was seen at a time.
type processSample struct {
	at       time.Time
	resident int64         // bytes of physical memory, 0 where the system does not tell
	gcPause  time.Duration // the longest of a collection of garbage
}

// lookAgainAfter is how old a look may be.
const processSampleTTL = time.Second / ticksPerSecond

// Look returns a look that is young enough.
func (p *processInfo) Sample() processSample {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now := time.Now(); now.Sub(p.last.at) >= processSampleTTL {
		p.last = processSample{at: now, resident: residentBytes(), gcPause: gcpolicy.LongestPause()}
	}
	return p.last
}

func executable() string {
	path, err := os.Executable()
	if err != nil {
		return ""
	}
	return path
}

func residentBytes() int64 {
	text, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		return 0
	}
	return intField(string(text), 1) * int64(os.Getpagesize())
}

func systemBytes() int64 {
	text, err := os.ReadFile("/proc/meminfo") // begins with "MemTotal: <n> kB"
	if err != nil {
		return 0
	}
	return intField(string(text), 1) << 10
}

func intField(text string, i int) int64 {
	fields := strings.Fields(text)
	if i >= len(fields) {
		return 0
	}
	n, err := strconv.ParseInt(fields[i], 10, 64)
	if err != nil {
		return 0
	}
	return n
}
