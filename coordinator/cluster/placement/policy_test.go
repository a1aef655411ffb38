package placement

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/troupedb/troupe/bench/transcripttest"
)

// policyRun applies the decisions of a Policy at once.
type policyRun struct {
	Observation
	policy Policy
	cause  Cause
}

func newPolicyRun() *policyRun {
	r := &policyRun{cause: Uncontended}
	r.Room = Room{Capacity: 100, CanSpread: true, Fits: true}
	return r
}

func (r *policyRun) set(name, value string) {
	numbers := map[string]*int64{
		"linked": &r.LinkedPerSec, "waiting": &r.WaitingPercent, "long": &r.LongPercent, "data": &r.Data,
		"commands": &r.CommandsPerSec, "loops": &r.Loops, "busy": &r.BusyPercent,
	}
	flags := map[string]*bool{
		"allkeys": &r.EvictsAllKeys, "paused": &r.Paused, "degraded": &r.Degraded, "rebalancing": &r.Rebalancing,
		"canspread": &r.CanSpread, "fits": &r.Fits,
	}
	switch {
	case name == "placement":
		r.Setting = value
	case name == "leader":
		r.policy = Policy{}
	case flags[name] != nil:
		*flags[name] = value == "1"
	default:
		*numbers[name], _ = strconv.ParseInt(value, 10, 64)
	}
}

// pass lets time pass, and describes the changes of the cause.
func (r *policyRun) pass(total, tick time.Duration) (changes []string) {
	for elapsed := time.Duration(0); elapsed < total; elapsed += tick {
		mode, density := r.policy.Decide(r.Observation)
		if density.Cause != r.cause {
			changes = append(changes, fmt.Sprint(elapsed, " ", density.Cause))
		}
		r.Mode, r.cause, r.Now = mode, density.Cause, r.Now+tick.Milliseconds()
	}
	return changes
}

// run executes a command of the transcript.
func (r *policyRun) run(command string) string {
	if command == "start" {
		*r = *newPolicyRun()
		return ""
	}
	words := strings.Fields(command)
	for _, word := range words[1:] {
		name, value, _ := strings.Cut(word, "=")
		r.set(name, value)
	}
	total, err := time.ParseDuration(words[0])
	if err != nil {
		panic(err)
	}
	return strings.Join(r.pass(total, 100*time.Millisecond), ", ")
}

func TestPolicyTranscript(t *testing.T) {
	transcripttest.Run(t, func() transcripttest.Machine { return newPolicyRun().run })
}

// A steady load has other measurements when it is dense: it waits less and runs no slower, but may overload the hub.
func TestSteadyLoadChangesPlacementAtMostOnce(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		draw := func(name string, limit int64) int64 { return rapid.Int64Range(0, limit).Draw(t, name) }
		sparse := Traffic{LinkedPerSec: draw("linked", 60), WaitingPercent: draw("waiting", 1000)}
		dense := Traffic{LinkedPerSec: sparse.LinkedPerSec + draw("gain", 60), BusyPercent: 100 - draw("idle", 100)}
		r, changes := newPolicyRun(), 0
		r.Mode, r.Data = Mode(draw("mode", int64(NumModes-1))), draw("data", 100)
		for range 20 {
			r.policy = Policy{}
			for range 1000 - draw("term", 1000) {
				wasDense := r.Mode == ModeDense
				if r.Traffic = sparse; wasDense {
					r.Traffic = dense
				}
				r.pass(time.Second, time.Second)
				if wasDense != (r.Mode == ModeDense) {
					changes++
				}
			}
		}
		if changes > 1 {
			t.Fatalf("the placement has changed %d times", changes)
		}
	})
}
