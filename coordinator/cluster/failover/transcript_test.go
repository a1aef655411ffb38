package failover

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/transcripttest"
)

// TestTranscripts runs the files in testdata. The output lists the actions, followed by the state of each seal in
// progress. Replicas are letters, and a replica that is down has a capital letter. The commands are:
//
//	seal PRIMARY VERSION REPLICAS NEEDS       makes a request, whose NEEDS are like ab,c; requests are numbered from 1
//	quorum ATTEMPT confirmed|lost             delivers the result of a ConfirmQuorum
//	report ATTEMPT REPLICA STORED COMMITTED   delivers a report
//	fail ATTEMPT REPLICA                      fails a SendSeal
//	timer ATTEMPT                             lets a timer expire
func TestTranscripts(t *testing.T) {
	transcripttest.Run(t, func() transcripttest.Machine {
		tr := &transcript{}
		return func(command string) string { return tr.format(tr.run(strings.Fields(command))) }
	})
}

// transcript holds the state of one transcript while it runs.
type transcript struct {
	leader   Leader
	requests uint64
	attempts []Attempt
}

func number(word string) uint64 {
	n, err := strconv.ParseUint(word, 10, 64)
	if err != nil {
		panic(err)
	}
	return n
}

// isSeparator reports whether r separates the elements of a list. An empty list is a dash.
func isSeparator(r rune) bool { return r == ',' || r == '-' }

func replicaID(letter string) topology.IncarnationID {
	return topology.IncarnationID(strings.ToLower(letter)[0])
}

func (tr *transcript) run(words []string) []Action {
	if words[0] == "seal" {
		tr.requests++
		r := Request{ID: tr.requests, Log: Log{replicaID(words[1]), number(words[2])}}
		for need := range strings.FieldsFuncSeq(words[4], isSeparator) {
			var candidates []topology.IncarnationID
			for _, letter := range need {
				candidates = append(candidates, replicaID(string(letter)))
			}
			r.Needs = append(r.Needs, candidates)
		}
		for letter := range strings.FieldsFuncSeq(words[3], isSeparator) {
			r.Replicas = append(r.Replicas, Replica{replicaID(letter), letter != strings.ToLower(letter)})
		}
		return tr.leader.Seal(r)
	}
	switch a := tr.attempts[number(words[1])-1]; words[0] {
	case "quorum":
		return tr.leader.OnQuorum(a, words[2] == "confirmed")
	case "report":
		return tr.leader.OnReport(a, Report{replicaID(words[2]), number(words[3]), number(words[4])})
	case "fail":
		return tr.leader.OnFailure(a, replicaID(words[2]))
	case "timer":
		return tr.leader.OnTimer(a)
	}
	panic("unknown command " + words[0])
}

func (tr *transcript) format(actions []Action) string {
	var lines []string
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	for _, action := range actions {
		switch a := action.(type) {
		case ConfirmQuorum:
			tr.attempts = append(tr.attempts, a.Attempt)
			add("confirm the quorum")
		case SendSeal:
			add("send Seal(%c, %d) to %c", a.Attempt.Primary, a.Attempt.Version, a.To)
		case SetTimer:
			add("set a timer for %d ms", a.Millis)
		case Respond:
			if a.Err != nil {
				add("request %d: %v", a.Request, a.Err)
			} else {
				add("request %d: reporters %c, cut %d", a.Request, a.Reports.Reporters(), a.Reports.Cut())
			}
		}
	}
	if len(lines) == 0 {
		add("no actions")
	}
	for _, a := range tr.attempts {
		if s := tr.leader.find(a); s != nil {
			add("attempt %d is %s", a.Number, s.state)
		}
	}
	return strings.Join(lines, "\n")
}

func TestRequestsAreLimited(t *testing.T) {
	var l Leader
	for range maxRequests {
		l.Seal(Request{})
	}
	if actions := l.Seal(Request{}); len(actions) != 1 || !errors.Is(actions[0].(Respond).Err, ErrTooManyRequests) {
		t.Errorf("got %+v", actions)
	}
}

func TestAssertCut(t *testing.T) {
	reports := Reports{{Stored: 120, Committed: 90}, {Stored: 100, Committed: 80}}
	for cut, valid := range map[uint64]bool{89: false, 90: true, 100: true, 101: false} {
		func() {
			defer func() {
				if panicked := recover() != nil; panicked != (invariants.Enabled && !valid) {
					t.Errorf("cut %d: panicked = %t", cut, panicked)
				}
			}()
			reports.AssertCut(cut)
		}()
	}
}
