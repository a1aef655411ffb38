package rounds

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/transcripttest"
	"github.com/troupedb/troupe/shard/backlog"
	"github.com/troupedb/troupe/shard/storage/archive"
)

// TestTranscripts runs the files in testdata. The output lists the actions that result from the commands. The cluster
// has the nodes a and b with one shard each. The commands are:
//
//	tick DURATION            lets time pass, and ticks
//	hurry                    delivers a node's request for a round
//	opened [error]           delivers the result of Open, with the newest manifest that has been stored
//	respond RESULT...        delivers the results of a Broadcast: ok, changed, expired, error, gap, or an
//	                         offset, optionally followed by /MANIFEST for a base backup that is consistent there
//	committed [lost]         delivers the result of Commit; a lost reply means that the manifest has been stored
//	round RESULT...          runs a round to its end with the given results of the upload, and shows only the Commit
//	become NAME ID [RECOVERIES]  replaces the leader by one of the given cluster; the origin is the ID's first letter
//	take-over                stores a manifest that makes the cluster the owner
//	lose SHARD               makes a shard lose data
//	down NODE                marks a node down
//	loading yes|no           begins or ends the loading of an import
//	clock DURATION           changes the wall clock
func TestTranscripts(t *testing.T) {
	transcripttest.Run(t, func() transcripttest.Machine {
		h := newHarness()
		return func(command string) string { return h.run(strings.Fields(command)) }
	})
}

type harness struct {
	leader *Leader
	view   View
	action Action
	stored *archive.Manifest // the newest manifest in the archive
}

var start = time.Unix(0, 0).UTC().Add(time.Hour)

func newHarness() *harness {
	topo := &topology.Topology{
		Slots: topology.EvenSlots(2), Members: []topology.Member{{Number: 1, Name: "a"}, {Number: 2, Name: "b"}},
		Assignments: []topology.Assignment{{Primary: 1, Epoch: 1}, {Primary: 2, Epoch: 1}},
	}
	return &harness{leader: NewLeader("/archive"), view: View{
		Now: start, Topology: topo, Owner: archive.Owner{Name: "shop", Origin: "x", ID: "x"}, Interval: 2 * time.Second,
		State: func() *archive.State { return &archive.State{} },
	}}
}

func (h *harness) run(words []string) string {
	l, v, args := h.leader, &h.view, words[1:]
	d, _ := time.ParseDuration(strings.Join(args, ""))
	var action Action
	switch words[0] {
	case "tick":
		v.Now, v.Elapsed = v.Now.Add(d), v.Elapsed+d
		action = l.Tick(*v)
	case "opened":
		action = l.Opened(*v, 7, h.stored, errorIf(len(args) > 0))
	case "respond":
		action = l.Responded(*v, results(args))
	case "committed":
		action = h.commit(strings.Join(args, ""))
	case "round":
		return h.round(args)
	default:
		h.change(words, d)
		return ""
	}
	h.action = action
	return describe(action)
}

func (h *harness) change(words []string, d time.Duration) {
	v, topo := &h.view, h.view.Topology
	number, _ := strconv.Atoi(words[len(words)-1])
	switch words[0] {
	case "hurry":
		h.leader.Hurry(0)
	case "become":
		h.leader = NewLeader("/archive")
		v.Owner = archive.Owner{Name: words[1], Origin: words[2][:1], ID: words[2], Recoveries: number}
	case "take-over":
		h.stored = h.stored.TakenOver(archive.Claim{Owner: v.Owner}, v.Now)
	case "lose":
		topo.Assignments[number].LostBefore++
		topo.Losses = append(topo.Losses, topology.Loss{ID: uint64(len(topo.Losses) + 1), Shards: 1})
	case "down":
		topo.Members[words[1][0]-'a'].State = topology.Down
	case "loading":
		v.Loading = words[1] == "yes"
	case "clock":
		v.Now = v.Now.Add(d)
	default:
		panic("unknown command " + words[0])
	}
}

func errorIf(failed bool) error {
	if failed {
		return errors.New("broken")
	}
	return nil
}

func results(words []string) (list []Result) {
	for _, word := range words {
		r := Result{Err: errorIf(word == "error")}
		r.Changed, r.HoldExpired = word == "changed", word == "expired"
		report := Report{Continues: word != "gap"}
		if n, _ := fmt.Sscanf(word, "%d/%d", &report.End.Offset, &report.Base.Blob.Manifest); n == 2 {
			report.Base.Position = backlog.Position{Offset: report.End.Offset}
		}
		r.Shards = []Report{report}
		list = append(list, r)
	}
	return list
}

func (h *harness) commit(outcome string) Action {
	c := h.action.(Commit)
	if c.State != nil {
		c.Manifest.State.Digest = c.State.Digest()
	}
	h.stored = c.Manifest
	return h.leader.Committed(h.view, c.Manifest, errorIf(outcome == "lost"))
}

func (h *harness) round(uploads []string) string {
	h.run([]string{"tick", "2s"})
	if _, opening := h.action.(Open); opening {
		h.run([]string{"opened"})
	}
	h.run([]string{"respond", "changed", "changed"})
	h.run([]string{"respond", "ok", "ok"})
	commit := h.run(slices.Concat([]string{"respond"}, uploads))
	h.run([]string{"committed"})
	h.run([]string{"respond", "ok", "ok"})
	return commit
}

func describe(action Action) string {
	switch a := action.(type) {
	case Open:
		return "open\n"
	case Commit:
		return describeCommit(a)
	case Broadcast:
		return describeBroadcast(a)
	}
	return "nothing\n"
}

func describeBroadcast(b Broadcast) string {
	first := b.Calls[0]
	text := map[Step]string{Probe: "probe", Hold: "hold", Upload: "upload"}[first.Step]
	if a := first.Announcement; first.Round == 0 {
		text = fmt.Sprintf("announce manifest %d, %v", a.Manifest, a.Condition)
		if a.Reason != "" {
			text += " (" + a.Reason + ")"
		}
	}
	text += fmt.Sprintf(", within %v:", b.Timeout)
	for _, call := range b.Calls {
		text += " " + call.To.Name
		for _, plan := range call.Shards {
			if plan.Archived != nil {
				text += fmt.Sprintf("@%d", plan.Archived.Offset)
			}
			if plan.BaseFrom != 0 {
				text += fmt.Sprintf("(base from %d)", plan.BaseFrom)
			}
		}
	}
	return text + "\n"
}

func describeCommit(c Commit) string {
	m := c.Manifest
	text := fmt.Sprintf("commit manifest %d at %v, last point %d, new state %t\n", m.Number, m.Time.Sub(start),
		m.LastPoint.Number, c.State != nil)
	for _, r := range m.Ranges {
		text += fmt.Sprintf("  slot %d: end %d, unbroken since %d, base from %d, first changes %d\n", r.First,
			r.End.Offset, r.Since, r.Base.Blob.Manifest, r.FirstChanges.Number)
	}
	for _, e := range m.Events {
		text += fmt.Sprintf("  %s: %s\n", e.Kind, e.Text)
	}
	return text
}

// TestPointAgeIgnoresTheWallClock covers an archive whose times are in the future, which must not hide that backups
// have stopped.
func TestPointAgeIgnoresTheWallClock(t *testing.T) {
	h := newHarness()
	for _, line := range []string{
		"clock 24h", "round 10 20", "round 10/1 20/1", "clock -24h", "become shop x", "tick 0s", "opened", "tick 40s",
	} {
		h.run(strings.Fields(line))
	}
	if age := h.leader.Announcement(h.view).PointAge; age != 40*time.Second {
		t.Errorf("the point's age is %v", age)
	}
}
