package keyspace

import (
	"strconv"
	"testing"
)

func TestExtractDoesNotRepeatLongKeyOften(t *testing.T) {
	ks := New(0, 1<<14, 1)
	defer ks.Close()
	var k Key
	ks.Key(&k, 0, make([]byte, 1<<20))
	set := NewDict(ks, Set)
	for i := range 10_000 {
		set.AddUnobserved([]byte(strconv.Itoa(i)), nil)
	}
	ks.PutObject(&k, 0, set, 0)
	if _, next := ks.Extract(&k, nil, &k); next != nil {
		t.Error("a value that is shorter than its key takes several pieces")
	}
}
