package txn

import "testing"

func TestHomeRepeatsTheVersionOfItsDecision(t *testing.T) {
	tables, shards, decided := &Tables{}, []ShardEpoch{{Shard: 1, Epoch: 1}}, Version{Era: 4, Count: 9}
	home := NewHome(ShardEpoch{Epoch: 1}, tables, &testCatalog{}, 4)
	id, _ := home.Begin(1, 0)
	home.Decide(id, decided, shards, &Actions{})
	successor := NewHome(ShardEpoch{Epoch: 2}, tables, &testCatalog{}, 5)
	for h, want := range map[*Home]Version{home: decided, successor: {Era: 5}} {
		var out Actions
		h.AnswerAsk(&Message{Shards: shards}, &out)
		for range resendTicks {
			h.Tick(false, &out)
		}
		if status, commit := out.Send[0], out.Send[1]; status.Versions[0] != want || commit.Version != want {
			t.Errorf("the Status has %v and the Commit %v, want %v", status.Versions, commit.Version, want)
		}
	}
}
