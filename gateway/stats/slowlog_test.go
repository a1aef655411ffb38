package stats

import (
	"bytes"
	"testing"

	"github.com/troupedb/troupe/shard/command"
)

// An ordinary argument that happens to equal a keyword must not cause the real keyword to be overlooked.
func TestRedactionSurvivesArgumentsThatLookLikeKeywords(t *testing.T) {
	for name, line := range map[string]string{
		"hello":      "HELLO 3 SETNAME auth AUTH user s3cret",
		"migrate":    "MIGRATE host 6379 auth2 0 1000 AUTH s3cret",
		"config|set": "CONFIG SET dbfilename masteruser requirepass s3cret",
	} {
		shown := bytes.Join(Redacted(&command.Info{FullName: name}, bytes.Fields([]byte(line))), []byte(" "))
		if bytes.Contains(shown, []byte("s3cret")) {
			t.Errorf("the password is visible in %q", shown)
		}
	}
}
