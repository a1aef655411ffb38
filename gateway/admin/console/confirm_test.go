package console

import (
	"bytes"
	"testing"
)

func TestUserQuestion(t *testing.T) {
	for line, asks := range map[string]bool{
		"other on >p ~app:* +get": false, "other off": false, "self OFF": true, "other on -@all": true,
		"other <p": true, "other nopass": true, "other resetchannels": true, "other ~a-b": false,
	} {
		args := bytes.Fields([]byte(line))
		if q := userQuestion("self", string(args[0]), args[1:]); (q != nil) != asks {
			t.Errorf("ACL SETUSER %s: got the question %v", line, q)
		}
	}
}
