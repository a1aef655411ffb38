package load

import (
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/bench/terminal"
)

// refreshEvery is often enough to look alive and costs nothing.
const refreshInterval = 250 * time.Millisecond

// progress tells a waiting person what is going on and how long it will take: on a
// terminal one line that is written over, elsewhere a line whenever something is finished.
type progress struct {
	w        io.Writer
	terminal bool
	requests atomic.Int64 // replied so far, by all rounds

	total, done int           // measurements
	elapsed     time.Duration // by those that are done
	estimate    time.Duration // what one is expected to take, 0: that is not known yet
}

func newProgress(w io.Writer) *progress {
	return &progress{w: w, terminal: terminal.IsTerminal(w)}
}

// plan says how many measurements there will be, and how long one takes, 0 if only the
// first will tell.
func (p *progress) plan(total int, estimate time.Duration) {
	p.total, p.estimate = total, estimate
	if total > 0 {
		p.finished("%d measurements%s", total, p.remaining())
	}
}

// step notes that a measurement is done, which took so long.
func (p *progress) step(took time.Duration) {
	p.done++
	p.elapsed += took
	p.estimate = p.elapsed / time.Duration(p.done)
}

// left is how long the rest will take, as words after a comma.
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

// where is the head of a line: the number of a measurement, and how long the rest takes.
func (p *progress) prefix(n int) string {
	if p.total == 0 || n > p.total {
		return ""
	}
	return fmt.Sprintf("%d of %d%s: ", n, p.total, p.remaining())
}

// lineStart goes to the beginning of the terminal's line and wipes it.
const lineStart = "\r\x1b[K"

// show writes over the terminal's line, with what surely stands in it: a longer text could
// not be written over.
func (p *progress) show(format string, args ...any) {
	line := []rune(fmt.Sprintf(format, args...))
	fmt.Fprint(p.w, lineStart, string(line[:min(len(line), terminal.Width(p.w)-1)]))
}

// during shows what goes on while work runs, with the rate of replies.
func (p *progress) during(label string, work func() error) error {
	if !p.terminal {
		return work()
	}
	ended, shown := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(shown)
		p.refresh(p.prefix(p.done+1)+label, ended)
	}()
	err := work()
	close(ended)
	<-shown
	return err
}

func (p *progress) refresh(label string, ended <-chan struct{}) {
	tick := time.NewTicker(refreshInterval)
	defer tick.Stop()
	begin, before := time.Now(), p.requests.Load()
	p.show("%s", label)
	for {
		select {
		case <-ended:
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

// finished notes something that is done. A terminal keeps it only until the
// next line is shown.
func (p *progress) finished(format string, args ...any) {
	if p.terminal {
		p.show(format, args...)
		return
	}
	fmt.Fprintf(p.w, format+"\n", args...)
}

// clear leaves the terminal's line empty for what follows.
func (p *progress) clear() {
	if p.terminal {
		io.WriteString(p.w, lineStart)
	}
}
