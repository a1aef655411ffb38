package stats

import (
	"bytes"
	"slices"
	"testing"

	"github.com/troupedb/troupe/shard/command"
)

// An ordinary argument that happens to equal a keyword must not cause the real keyword to be overlooked.
func TestRedactionSurvivesArgumentsThatLookLikeKeywords(t *testing.T) {
	for name, line := range map[string]string{
		"hello":      "HELLO 3 SETNAME auth AUTH user s3cret",
		"migrate":    "MIGRATE host 6379 auth2 0 1000 AUTH s3cret",
		"config|set": "CONFIG SET dbfilename masteruser requirepass s3cret BACKUP-URL s3://id:s3cret@bucket",
	} {
		shown := bytes.Join(Redacted(&command.Info{FullName: name}, bytes.Fields([]byte(line))), []byte(" "))
		if bytes.Contains(shown, []byte("s3cret")) {
			t.Errorf("the password is visible in %q", shown)
		}
	}
}

func TestCommandLogKeepsTheLatestEntriesWhenItsLimitChanges(t *testing.T) {
	var log CommandLog
	var want []uint64
	for i, limit := range []int{3, 3, 3, 3, 3, 5, 5, 5, 5, 2, 2, 2, 0, 1, 1} {
		log.add(LoggedCommand{ID: uint64(i), Args: []byte{1, byte(i)}}, int64(limit))
		want = slices.Insert(want, 0, uint64(i))
		want = want[:min(len(want), limit)]
		sameEntry := func(c LoggedCommand, id uint64) bool { return c.ID == id && c.Args[1] == byte(id) }
		if got := log.Latest(-1); !slices.EqualFunc(got, want, sameEntry) {
			t.Fatalf("after entry %d, the log has %v, want the IDs %v", i, got, want)
		}
	}
}
