package diagnostics

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"runtime/pprof"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/node/version"
)

const (
	// MaxCPUProfile is the longest CPU profile that a node takes.
	MaxCPUProfile = 30 * time.Second
	// fileTimeout is how long a node waits for its files, in addition to the duration of the CPU profile.
	fileTimeout = 5 * time.Second
	// maxFileBytes is the size of the largest file that a node sends.
	maxFileBytes = 8 << 20
	// maxWriters limits the goroutines that write the same file. A goroutine that blocks on a hung component outlives
	// its request, so repeated requests would otherwise accumulate them.
	maxWriters = 4
)

// File describes one of the files that each node provides.
type File struct {
	Name string
	// Requires is the command that a user must be allowed to run in order to get the file, or "" if there is none.
	Requires string
	write    func(c *Collector, w io.Writer, r Request) error
}

// CPUProfile is the name of the file whose duration a Request sets.
const CPUProfile = "cpu.pprof"

// Files lists the files of a node. Profiles require CONFIG SET, because taking them slows the node down.
var Files = []File{
	{"version.txt", "", (*Collector).writeVersion},
	{"info.txt", "INFO", (*Collector).writeInfo},
	{"metrics.txt", "INFO", (*Collector).writeMetrics},
	{"settings.txt", "CONFIG GET", (*Collector).writeSettings},
	{"log.txt", "TROUPE STATS", (*Collector).writeLog},
	{"goroutines.txt", "CONFIG SET", (*Collector).writeGoroutines},
	{"heap.pprof", "CONFIG SET", (*Collector).writeHeap},
	{CPUProfile, "CONFIG SET", (*Collector).writeCPU},
}

// Request selects files of a node. The node that serves the client has checked the user's permissions for them.
type Request struct {
	Files      []string `json:"files"`
	CPUSeconds int      `json:"cpu_seconds"`
}

// cpuDuration returns the duration of the CPU profile.
func (r Request) cpuDuration() time.Duration {
	return time.Duration(min(max(r.CPUSeconds, 0), int(MaxCPUProfile.Seconds()))) * time.Second
}

// Result is the content of a file, or the reason why it is missing.
type Result struct {
	Content []byte `json:"content,omitempty"`
	Missing string `json:"missing,omitempty"` // a sentence fragment
}

// Report holds a node's results by file name.
type Report map[string]Result

// Sources holds the components from which a node's files are read.
type Sources struct {
	InfoFields func() map[string]string // the node's own INFO fields
	Settings   *config.Store
	Log        *stats.LogBuffer // may be nil
	Loading    *admission.Loading
}

// Collector collects the files of its own node and requests those of other nodes. It is safe for concurrent use.
type Collector struct {
	sources Sources
	network Network
	metrics atomic.Pointer[func(io.Writer) error]
	writers []atomic.Int32 // the number of goroutines that are writing each of Files
}

// SetMetrics provides the function that writes the node's metrics without any user data. It is not part of Sources,
// because the console creates the metrics later.
func (c *Collector) SetMetrics(writeRedacted func(io.Writer) error) { c.metrics.Store(&writeRedacted) }

// collectLocal returns the requested files of this node. It writes them concurrently, so that a component that hangs
// withholds only its own file. It ignores names that it does not know, which a newer node may send.
func (c *Collector) collectLocal(r Request) Report {
	var mu sync.Mutex
	var pending sync.WaitGroup
	report, timeout := Report{}, r.cpuDuration()+fileTimeout
	for i, f := range Files {
		if !slices.Contains(r.Files, f.Name) {
			continue
		}
		done := make(chan Result, 1)
		go func() { done <- c.collectFile(i, r) }()
		pending.Go(func() {
			result := Result{Missing: fmt.Sprintf("the node did not produce it within %v", timeout)}
			select {
			case result = <-done:
			case <-time.After(timeout):
			}
			mu.Lock()
			defer mu.Unlock()
			report[f.Name] = result
		})
	}
	pending.Wait()
	return report
}

// collectFile writes Files[i].
func (c *Collector) collectFile(i int, r Request) Result {
	defer c.writers[i].Add(-1)
	if c.writers[i].Add(1) > maxWriters {
		return Result{Missing: "earlier requests for it have not finished"}
	}
	var content bytes.Buffer
	if err := Files[i].write(c, &content, r); err != nil {
		return Result{Missing: err.Error()}
	}
	if content.Len() > maxFileBytes {
		return Result{Missing: fmt.Sprintf("it is larger than %d MiB", maxFileBytes>>20)}
	}
	return Result{Content: content.Bytes()}
}

func (*Collector) writeVersion(w io.Writer, _ Request) error {
	_, err := fmt.Fprintln(w, version.Line())
	return err
}

func (c *Collector) writeInfo(w io.Writer, _ Request) error {
	if loading := c.sources.Loading; loading.Active() {
		loading.Hold() // The node must not install its shards while they are being read.
		defer loading.Release()
	}
	fields := redactInfo(c.sources.InfoFields())
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if _, err := fmt.Fprintf(w, "%s:%s\n", name, fields[name]); err != nil {
			return err
		}
	}
	return nil
}

func (c *Collector) writeMetrics(w io.Writer, _ Request) error {
	write := c.metrics.Load()
	if write == nil {
		return errors.New("the node has not started its metrics")
	}
	return (*write)(w)
}

func (c *Collector) writeSettings(w io.Writer, _ Request) error {
	for _, s := range c.sources.Settings.Redacted(stats.HiddenValue) {
		if _, err := fmt.Fprintln(w, s.Name, cmp.Or(s.Value, `""`)); err != nil {
			return err
		}
	}
	return nil
}

func (c *Collector) writeLog(w io.Writer, _ Request) error {
	for _, line := range c.sources.Log.Since(0) {
		at := time.UnixMilli(line.At).UTC().Format("2006-01-02T15:04:05.000Z")
		if _, err := fmt.Fprintln(w, at, line.Level, line.Redacted); err != nil {
			return err
		}
	}
	return nil
}

// writeGoroutines writes the stacks of all goroutines in format 1. Format 2 would show the arguments of each call, and
// those can hold parts of keys and values.
func (*Collector) writeGoroutines(w io.Writer, _ Request) error {
	return pprof.Lookup("goroutine").WriteTo(w, 1)
}

// writeHeap writes the heap profile, which has the sizes and stacks of allocations but not their contents.
func (*Collector) writeHeap(w io.Writer, _ Request) error { return pprof.Lookup("heap").WriteTo(w, 0) }

// writeCPU takes a CPU profile. The runtime allows only one at a time in a process.
func (*Collector) writeCPU(w io.Writer, r Request) error {
	if err := pprof.StartCPUProfile(w); err != nil {
		return fmt.Errorf("the node takes only one CPU profile at a time (%w)", err)
	}
	time.Sleep(r.cpuDuration())
	pprof.StopCPUProfile()
	return nil
}
