package topology

import "testing"

func TestMemberSet(t *testing.T) {
	full := NewMemberSet(1, 2, 3, 4, 5, 6, 7, 8, 9, 10)
	for name, c := range map[string]struct{ got, want MemberSet }{
		"zeros and duplicates": {NewMemberSet(3, 0, 1, 3), MemberSet{3, 1}},
		"add":                  {MemberSet{3, 1}.With(1, 2), MemberSet{3, 1, 2}},
		"add to a full set":    {full.With(11), full},
		"remove":               {MemberSet{3, 1, 2}.Without(1), MemberSet{3, 2}},
	} {
		if c.got != c.want {
			t.Errorf("%s: got %v, want %v", name, c.got, c.want)
		}
	}
	if full.Len() != len(full) || (MemberSet{}).Len() != 0 || (MemberSet{1}).Contains(0) {
		t.Error("zero values count as members")
	}
}
