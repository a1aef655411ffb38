package info

import (
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/troupedb/troupe/gateway/node/gcpolicy"
)

// process provides information about this process and its host. A query to the operating system costs tens of
// microseconds, so constant values are read only once. As in Redis, changing values are read at most a few times per
// second.
var process = processInfo{
	ID:          sync.OnceValue(os.Getpid),
	Executable:  sync.OnceValue(executable),
	SystemBytes: sync.OnceValue(systemBytes),
}

type processInfo struct {
	ID          func() int
	Executable  func() string // returns "" if unknown, as in Redis
	SystemBytes func() int64  // returns the machine's total memory, or 0 if unknown

	mu   sync.Mutex
	last processSample
}

// processSample is one measurement of the process.
type processSample struct {
	at       time.Time
	resident int64         // bytes of physical memory, or 0 if unknown
	gcPause  time.Duration // longest garbage collection pause
}

// processSampleTTL is how long a processSample is cached.
const processSampleTTL = time.Second / ticksPerSecond

// Sample returns a measurement that is no older than processSampleTTL.
func (p *processInfo) Sample() processSample {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now := time.Now(); now.Sub(p.last.at) >= processSampleTTL {
		p.last = processSample{at: now, resident: ResidentBytes(), gcPause: gcpolicy.LongestPause()}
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

// ResidentBytes returns the resident memory of the process, or 0 if it is unknown.
func ResidentBytes() int64 {
	text, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		return 0
	}
	return intField(string(text), 1) * int64(os.Getpagesize())
}

func systemBytes() int64 {
	text, err := os.ReadFile("/proc/meminfo") // starts with "MemTotal: <n> kB"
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

// MachineBytes returns the machine's total memory, or 0 if that is unknown.
func MachineBytes() int64 { return process.SystemBytes() }
