package join

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/transcripttest"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/coordinator/cluster/consensus"
)

// TestTranscripts runs the files in testdata. The output is the next step. A command begins with the time in
// milliseconds:
//
//	TIME start|bootstrap         creates the Joiner
//	TIME observe EPOCH FACT...   delivers an observation; the facts are leader, listed, member, data, replaced,
//	                             outdated and dispensable
//	TIME response OUTCOME        delivers "accepted", "unreachable" or the name of a refusal
func TestTranscripts(t *testing.T) {
	transcripttest.Run(t, func() transcripttest.Machine {
		j := &Joiner{}
		return func(command string) string { return format(run(j, strings.Fields(command))) }
	})
}

func number(word string) int64 {
	n, err := strconv.ParseInt(word, 10, 64)
	if err != nil {
		panic(err)
	}
	return n
}

var results = map[string]catalog.Result{
	"accepted":         {},
	"AwaitingPeers":    {Refused: catalog.AwaitingPeers},
	"DataAbandoned":    {Refused: catalog.DataAbandoned},
	"FailoverPending":  {Refused: catalog.FailoverPending},
	"NameTaken":        {Refused: catalog.NameTaken},
	"PreviousMayServe": {Refused: catalog.PreviousMayServe},
	"RollbackRequired": {Refused: catalog.RollbackRequired, Limits: []catalog.LogPosition{{Position: 70}}},
}

func run(j *Joiner, words []string) Step {
	switch now := number(words[0]); words[1] {
	case "start":
		*j = *New(now, now)
		return nil
	case "bootstrap":
		*j = *NewBootstrap()
		return nil
	case "observe":
		has := func(fact string) bool { return slices.Contains(words[3:], fact) }
		o := Observation{
			Epoch: uint64(number(words[2])), Listed: has("listed"), MemberAlive: has("member"), HasData: has("data"),
			Replaced: has("replaced"),
		}
		if has("leader") {
			o.Leader = 1
		}
		if has("outdated") {
			o.Log = consensus.LogOutdated
		} else if has("dispensable") {
			o.Log = consensus.LogDispensable
		}
		return j.Observe(o, now)
	case "response":
		if r, ok := results[words[2]]; ok {
			return j.OnResponse(r, nil, now)
		}
		return j.OnResponse(catalog.Result{}, errors.New(words[2]), now)
	}
	panic("unknown command " + words[1])
}

func format(step Step) string {
	switch s := step.(type) {
	case ResetLog:
		return "discard the Raft log"
	case Request:
		return "send a request"
	case Wait:
		if s.Cause != nil {
			return fmt.Sprintf("wait until %d: %v", s.Until, s.Cause)
		}
		return fmt.Sprint("wait until ", s.Until)
	case RollBack:
		return fmt.Sprint("roll back to ", s.Limits[0].Position)
	case MoveAside:
		return "move the data aside"
	case Joined:
		return "joined"
	case StartOver:
		return "start over"
	case Fail:
		return fmt.Sprint("fail: ", s.Refusal)
	}
	return "ok"
}
