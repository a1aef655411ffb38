package control

import "testing"

func TestFindNode(t *testing.T) {
	st := &ClusterStatus{Nodes: []NodeStatus{
		{ID: "abcd1", Name: "node4.example.com-6379", Host: "node4.example.com", ClientPort: 6379},
		{ID: "abcd2", Name: "node10", Host: "127.0.0.12", ClientPort: 1},
		{ID: "ffff3", Name: "abcd", Host: "127.0.0.12", ClientPort: 2},
	}}
	first, second, third := &st.Nodes[0], &st.Nodes[1], &st.Nodes[2]
	for query, want := range map[string]*NodeStatus{
		"node4": first, "node4.example.com": first, "abcd2": second, "127.0.0.12:1": second, "abcd": third,
		"ffff": third, "": nil, "f": nil, "node": nil, "node1": nil, "127.0.0.12": nil,
	} {
		if got := st.FindNode(query); got != want {
			t.Errorf("%q: got %+v, want %+v", query, got, want)
		}
	}
}
