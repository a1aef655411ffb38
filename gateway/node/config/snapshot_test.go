package config

import "testing"

func TestNodeMaxMemoryReplacesClusterValue(t *testing.T) {
	s, err := New(nil, func(n int64) int64 { return n })
	if err != nil {
		t.Fatal(err)
	}
	var limit int64
	s.Subscribe(func(s *Snapshot) { limit = s.Engine.MaxMemory })
	for value, want := range map[string]int64{"2000": 2000, "0": 1000} {
		shared, local, _ := s.Split([][]byte{[]byte("node-maxmemory"), []byte(value)})
		refusal, err := s.Set(local), s.AdoptAll([]string{"maxmemory", "1000"})
		if shared != nil || refusal != "" || err != nil || limit != want {
			t.Errorf("with %s, the limit is %d and the cluster gets %q: %s, %v", value, limit, shared, refusal, err)
		}
	}
}
