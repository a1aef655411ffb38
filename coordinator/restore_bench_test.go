package coordinator

import (
	"fmt"
	"testing"

	"github.com/troupedb/troupe/shard/storage/rdb"
)

// BenchmarkRestoreLarge restores a hash of a million fields.
func BenchmarkRestoreLarge(b *testing.B) {
	f := newFixture(b, 4)
	value := []byte("\x04\x80\x00\x0f\x42\x40") // the RDB header of a hash with a million fields
	for i := range 1_000_000 {
		for _, text := range []string{fmt.Sprint("field:", i), fmt.Sprint("value:", i)} {
			value = append(append(value, byte(len(text))), text...)
		}
	}
	payload := string(rdb.AppendFooter(value))
	for b.Loop() {
		if got := f.submit(f.call([]string{"RESTORE", "k", "0", payload, "REPLACE"})); got != "+OK" {
			b.Fatal(got)
		}
	}
}
