package load

import (
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/bench/terminal"
)

// refreshInterval is how often the progress line is redrawn.
const refreshInterval = 250 * time.Millisecond

// progress shows the current activity and the estimated time remaining. On a terminal it overwrites a single line;
// otherwise it prints a line for each finished step.
type progress struct {
	w        io.Writer
	terminal bool
	requests atomic.Int64 // completed so far, across all rounds

	total, done int           // number of measurements
	elapsed     time.Duration // total time of the finished measurements
	estimate    time.Duration // expected time per measurement; 0 if not yet known
}

func newProgress(w io.Writer) *progress {
	return &progress{w: w, terminal: terminal.IsTerminal(w)}
}

// plan sets the number of measurements and the estimated time of each, which is 0 if unknown.
func (p *progress) plan(total int, estimate time.Duration) {
	p.total, p.estimate = total, estimate
	if total > 0 {
		p.finished("%d measurements%s", total, p.remaining())
	}
}

// step records a finished measurement and its duration.
func (p *progress) step(took time.Duration) {
	p.done++
	p.elapsed += took
	p.estimate = p.elapsed / time.Duration(p.done)
}

// remaining returns the estimated time remaining, formatted as a suffix that starts with a comma.
func (p *progress) remaining() string {
	left := p.estimate * time.Duration(p.total-p.done)
	switch {
	case left < time.Second/2:
		return ""
	case left < 90*time.Second:
		return fmt.Sprintf(", %d s left", int(left.Seconds()+0.5))
	}
	return fmt.Sprintf(", %d min left", int(left.Minutes()+0.5))
}

// prefix returns the start of a progress line: the number of the measurement and the time remaining.
func (p *progress) prefix(n int) string {
	if p.total == 0 || n > p.total {
		return ""
	}
	return fmt.Sprintf("%d of %d%s: ", n, p.total, p.remaining())
}

// lineStart moves the cursor to the start of the line and erases the line.
const lineStart = "\r\x1b[K"

// show overwrites the terminal's current line. It truncates the text to the terminal width, because a wrapped line
// cannot be overwritten.
func (p *progress) show(format string, args ...any) {
	line := []rune(fmt.Sprintf(format, args...))
	fmt.Fprint(p.w, lineStart, string(line[:min(len(line), terminal.Width(p.w)-1)]))
}

// during runs work, showing the label and the request rate until work returns.
func (p *progress) during(label string, work func() error) error {
	if !p.terminal {
		return work()
	}
	workDone, refreshDone := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(refreshDone)
		p.refresh(p.prefix(p.done+1)+label, workDone)
	}()
	err := work()
	close(workDone)
	<-refreshDone
	return err
}

func (p *progress) refresh(label string, workDone <-chan struct{}) {
	tick := time.NewTicker(refreshInterval)
	defer tick.Stop()
	begin, before := time.Now(), p.requests.Load()
	p.show("%s", label)
	for {
		select {
		case <-workDone:
			return
		case now := <-tick.C:
			rate := ""
			if n := p.requests.Load() - before; n > 0 {
				rate = fmt.Sprintf("  %.0f/s", float64(n)/now.Sub(begin).Seconds())
			}
			p.show("%s%s", label, rate)
		}
	}
}

// finished reports a finished step. On a terminal, the next progress line overwrites it.
func (p *progress) finished(format string, args ...any) {
	if p.terminal {
		p.show(format, args...)
		return
	}
	fmt.Fprintf(p.w, format+"\n", args...)
}

// clear erases the progress line.
func (p *progress) clear() {
	if p.terminal {
		io.WriteString(p.w, lineStart)
	}
}
