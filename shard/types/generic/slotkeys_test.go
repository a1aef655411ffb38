package generic_test

import (
	"fmt"
	"testing"

	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
)

func TestSlotKeys(t *testing.T) {
	const keys = 300
	h := newHarness(t)
	slotNum := slot.Of([]byte("{a}"))
	laterKey := "x" // a key in a slightly later slot, which a scan would reach if it overran
	for i := 0; slot.Of([]byte(laterKey)) <= slotNum || slot.Of([]byte(laterKey)) > slotNum+20; i++ {
		laterKey = fmt.Sprint("n", i)
	}
	query := func(name string, args ...any) []byte {
		argv := [][]byte{[]byte(name)}
		for _, a := range args {
			argv = append(argv, fmt.Append(nil, a))
		}
		return h.Raw(argv)
	}
	h.Expect(fmt.Sprint("~slotlen ", slotNum), ":0")
	if got := string(query("~slotkeys", slotNum, 10)); got != "*0\r\n" {
		t.Errorf("empty slot returned %q", got)
	}
	h.Expect("SET "+laterKey+" v", "+OK")
	for i := range keys {
		h.Expect(fmt.Sprintf("SET {a}%d v", i), "+OK")
	}
	h.Expect(fmt.Sprint("~slotlen ", slotNum), fmt.Sprint(":", keys))
	for _, count := range []int{0, 1, 7, keys, keys + 50} {
		names := map[string]bool{}
		total, otherSlots := 0, 0
		reply.Elements(query("~slotkeys", slotNum, count), func(v reply.Value) {
			total++
			names[string(v.Bulk)] = true
			if slot.Of(v.Bulk) != slotNum {
				otherSlots++
			}
		})
		if want := min(count, keys); len(names) != want || total != want || otherSlots > 0 {
			t.Errorf("count %d: got %d names, %d distinct, %d from other slots", count, total, len(names), otherSlots)
		}
	}
}
