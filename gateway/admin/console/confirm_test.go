package console

import (
	"bytes"
	"strings"
	"testing"

	"github.com/troupedb/troupe/gateway/node/control"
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

func TestQuestionNamesTheCluster(t *testing.T) {
	st := &control.ClusterStatus{Name: "shop", Nodes: make([]control.NodeStatus, 2)}
	st.Nodes[0].Keys, st.Nodes[1].Keys = 1000, 1
	if q := fixedQuestions["troupe|stop"].about(st); !strings.Contains(q.Detail, `"shop", with 1,001 keys`) {
		t.Error(q.Detail)
	}
}
