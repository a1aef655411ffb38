package join

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/coordinator/cluster/consensus"
)

var rewrite = flag.Bool("rewrite", false, "regenerate the expected output in the transcripts")

// TestTranscripts runs the files in testdata. A file is a list of events that are separated by empty lines. Each event
// consists of optional comments, a command, a line of four dashes, and the expected step. A command begins with the
// time in milliseconds:
//
//	TIME start|bootstrap         creates the Joiner
//	TIME observe EPOCH FACT...   delivers an observation; the facts are leader, listed, member, data, replaced,
//	                             outdated and dispensable
//	TIME response OUTCOME        delivers "accepted", "unreachable" or the name of a refusal
func TestTranscripts(t *testing.T) {
	paths, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(paths) == 0 {
		t.Fatalf("found no transcripts: %v", err)
	}
	for _, path := range paths {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".txt"), func(t *testing.T) { runTranscript(t, path) })
	}
}

func runTranscript(t *testing.T, path string) {
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	j, events := &Joiner{}, strings.Split(strings.TrimSpace(string(content)), "\n\n")
	for i, event := range events {
		input, want, _ := strings.Cut(event, "\n----\n")
		command := input[strings.LastIndexByte(input, '\n')+1:]
		got := format(run(j, strings.Fields(command)))
		if got != want && !*rewrite {
			t.Fatalf("event %d, %s:\ngot:\n%s\nwant:\n%s", i+1, command, got, want)
		}
		events[i] = input + "\n----\n" + got
	}
	if *rewrite {
		if err := os.WriteFile(path, []byte(strings.Join(events, "\n\n")+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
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
