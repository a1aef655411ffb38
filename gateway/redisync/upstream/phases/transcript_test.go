package phases

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/transcripttest"
)

// TestTranscripts runs the files in testdata, which have these commands:
//
//	start [files] [may-scan] [has-copy] [loading|up] [two-links]
//	ok STEP...                          the steps succeed, one after another
//	fail STEP [fatal|psync] [applied]   with "applied", the step has changed the catalog anyway
//	link-up N, link-down N
//	attempt-failed [fatal|psync]
//	check, switch, release, switched, stop
//
// The output has each event with the step that it starts, followed by any change of the report.
func TestTranscripts(t *testing.T) {
	transcripttest.Run(t, func() transcripttest.Machine { return (&cluster{}).run })
}

// cluster imitates the effects of the steps, and panics if a step violates an invariant.
type cluster struct {
	machine *Machine
	view    View
	running Step
	task    Task

	attemptOpen, received, preserved bool
	needsPreserving                  bool // Clients could read the data when the attempt had received its own.
	incomplete                       bool
}

func (c *cluster) run(command string) string {
	words := strings.Fields(command)
	if words[0] != "ok" {
		return c.runEvent(words...)
	}
	var lines []string
	for _, step := range words[1:] {
		lines = append(lines, c.runEvent("ok", step))
	}
	return strings.Join(lines, "\n")
}

func (c *cluster) runEvent(words ...string) string {
	if (words[0] == "ok" || words[0] == "fail") && words[1] != c.running.String() {
		panic("the running step is " + c.running.String())
	}
	has := func(word string) bool { return slices.Contains(words[1:], word) }
	if words[0] == "start" {
		*c = cluster{
			machine:    New(Options{FromFiles: has("files"), MayScan: has("may-scan"), HasCopy: has("has-copy")}),
			view:       View{Loading: has("loading"), Up: has("up"), Links: 1},
			incomplete: has("loading"),
		}
		if has("two-links") {
			c.view.Links = 2
		}
	}
	before := c.machine.Report()
	step, err := c.deliver(words[0], has)
	if err != nil {
		return words[0] + " is refused: " + err.Error()
	}
	c.begin(step)
	output := strings.Join(words, " ")
	if step != NoStep {
		output += " -> " + step.String()
	}
	if step == Wait {
		output += " " + c.machine.RetryDelay().String()
	}
	if r := c.machine.Report(); r != before {
		output += "\n  " + describe(r)
	}
	return output
}

func describe(r Report) string {
	text := string(r.Phase)
	if r.Unchanged {
		text += ", unchanged"
	}
	if r.WithoutPSYNC {
		text += ", without PSYNC"
	}
	if r.Problem != "" {
		text += ": " + r.Problem
	}
	return text
}

func (c *cluster) deliver(event string, has func(string) bool) (Step, error) {
	m, kind, link := c.machine, Transient, 0
	switch {
	case has("fatal"):
		kind = Fatal
	case has("psync"):
		kind = PSYNCRefused
	case has("1"):
		link = 1
	}
	switch event {
	case "start":
		return m.Start(c.view), nil
	case "ok":
		return c.finish(Result{}, true), nil
	case "fail":
		return c.finish(Result{fmt.Errorf("%v failed", c.running), kind}, has("applied")), nil
	case "link-up":
		return m.LinkChanged(c.view, link, nil), nil
	case "link-down":
		return m.LinkChanged(c.view, link, errors.New("connection lost")), nil
	case "attempt-failed":
		return m.AttemptFailed(c.view, Result{errors.New("stream failed"), kind}), nil
	case "check":
		return NoStep, c.reserve(Check)
	case "switch":
		return NoStep, c.reserve(Switch)
	case "release":
		c.task = noTask
		return m.Release(c.view), nil
	case "switched":
		return m.Switched(c.view), nil
	case "stop":
		return m.Stop(c.view), nil
	}
	panic("unknown command " + event)
}

func (c *cluster) reserve(t Task) error {
	err := c.machine.Reserve(t)
	if err == nil {
		require(5, c.task == noTask && c.attemptOpen && c.running != Close && !c.incomplete)
		c.task = t
	}
	return err
}

func require(invariant int, holds bool) {
	if !holds {
		panic(fmt.Sprintf("invariant %d is violated", invariant))
	}
}

func (c *cluster) begin(step Step) {
	if step == NoStep {
		return
	}
	require(1, c.running == NoStep)
	c.running = step
	switch step {
	case Receive:
		require(1, !c.attemptOpen)
		require(5, c.task != Switch)
		c.attemptOpen, c.received, c.preserved = true, false, false
	case Load:
		require(2, c.received && c.view.Loading && c.preserved == c.needsPreserving)
		c.incomplete = true
	case RollBack:
		require(2, c.preserved && c.view.Loading)
		c.preserved = false
	case Reopen, PublishUp, PublishDown:
		require(3, !c.incomplete)
	case Close:
		require(4, !c.incomplete || !c.preserved)
	case End, Withdraw, Exit:
		require(1, !c.attemptOpen)
		require(3, step != End || !c.incomplete)
	}
}

// finish ends the running step. applied says whether it has changed the catalog, if it is such a step.
func (c *cluster) finish(r Result, applied bool) Step {
	switch step, ok := c.running, r.Err == nil; step {
	case NoStep, Exit:
		panic("no step is running")
	case Receive:
		c.received, c.needsPreserving = ok, !c.view.Loading
	case Preserve:
		c.preserved = ok
	case Load, RollBack:
		c.incomplete = !ok
	case BeginLoading, Reopen, PublishUp, PublishDown:
		if applied {
			c.view.Loading, c.view.Up = step == BeginLoading, step == PublishUp
		}
	case Close:
		c.attemptOpen = false
	case Withdraw:
		if c.view.Loading {
			r.Err = ErrIncomplete
		}
	}
	c.running = NoStep
	return c.machine.Finished(c.view, r)
}

// TestRandomEvents checks the invariants in random histories, and that an import exits once it has been stopped.
func TestRandomEvents(t *testing.T) {
	for seed := range uint64(3000) {
		runRandomEvents(t, rand.New(rand.NewPCG(seed, 0)))
	}
}

func runRandomEvents(t *testing.T, random *rand.Rand) {
	c, history := &cluster{}, []string{}
	defer func() {
		if p := recover(); p != nil {
			t.Fatalf("%v after these commands:\n%s", p, strings.Join(history, "\n"))
		}
	}()
	runOneOf := func(commands ...string) {
		command := strings.ReplaceAll(commands[random.IntN(len(commands))], "STEP", c.running.String())
		history = append(history, command)
		c.run(command)
	}
	runOneOf("start", "start may-scan two-links", "start may-scan has-copy up", "start loading", "start files",
		"start files loading")
	for n := random.IntN(200); n > 0 && c.running != Exit; n-- {
		link := strconv.Itoa(random.IntN(c.view.Links))
		switch choice := random.IntN(20); {
		case choice < 1 && c.running != NoStep:
			runOneOf("fail STEP", "fail STEP applied", "fail STEP fatal", "fail STEP psync")
		case choice < 12 && c.running != NoStep:
			runOneOf("ok STEP")
		case choice == 12 && c.task == Switch:
			runOneOf("release", "switched")
		case choice == 12 && c.task == Check:
			runOneOf("release")
		default:
			runOneOf("link-up "+link, "link-up "+link, "link-down "+link, "attempt-failed", "check", "switch")
		}
	}
	runOneOf("stop")
	const maxStepsAfterStop = 5
	for steps := 0; c.running != Exit; steps++ {
		if steps == maxStepsAfterStop {
			panic("the import does not stop")
		}
		runOneOf("ok STEP", "fail STEP")
	}
}
