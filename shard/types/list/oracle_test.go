package list

import (
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/redistest"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/shard/enginetest"
	"pgregory.net/rapid"
)

// TestRepliesMatchRedis verifies that Troupe and redis-server give the same replies to random commands, including
// invalid ones.
func TestRepliesMatchRedis(t *testing.T) {
	slowtest.Skip(t)
	conn := redistest.Dial(t, redistest.Start8(t))
	outer := t
	rapid.Check(t, func(t *rapid.T) {
		h := enginetest.New(outer, Commands)
		h.Proto = rapid.SampledFrom([]uint8{2, 3}).Draw(t, "protocol")
		conn.Raw("HELLO", strconv.Itoa(int(h.Proto)))
		conn.Raw("DEL", "a", "b")
		for range rapid.IntRange(1, 40).Draw(t, "commands") {
			args := drawCommand(t)
			// Redis 8.8 truncates the index of LSET to 32 bits, and so overwrites the wrong element.
			if args[0][0] == '~' || args[0] == "LSET" && len(args[2]) > len("-2147483648") {
				continue
			}
			if rapid.IntRange(0, 20).Draw(t, "corrupt") == 0 {
				at := rapid.IntRange(2, len(args)).Draw(t, "at")
				badArg := rapid.SampledFrom([]string{"", "1.5", "9223372036854775808", "COUNT", "RANK", "x y"}).Draw(t,
					"word")
				args = append(args[:at:at], append([]string{badArg}, args[at:]...)...)
			}
			want := strings.TrimSuffix(strings.ReplaceAll(string(conn.Raw(args...)), "\r\n", " "), " ")
			if got := h.DoArgs(args...); got != want {
				t.Fatalf("%.300q\n got %.300q\nwant %.300q", args, got, want)
			}
		}
	})
}
