package num_test

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/redistest"
	"github.com/troupedb/troupe/shard/data/num"
	"pgregory.net/rapid"
)

// numberTexts generates valid and almost valid numbers in every form that strtod accepts.
func numberTexts() *rapid.Generator[string] {
	return rapid.OneOf(
		rapid.StringMatching(`[-+]?[0-9]{1,19}`),
		rapid.StringMatching(`[-+]?[0-9]{0,20}\.[0-9]{0,20}`),
		rapid.StringMatching(`-?[0-9]{1,5}\.[0-9]{1,17}`),
		rapid.StringMatching(`[-+]?[0-9]{0,3}\.?[0-9]{0,20}[eE][-+]?[0-9]{1,2}`),
		rapid.StringMatching(`[-+]?[0-9]\.?[0-9]{0,25}[eE][-+]?[0-9]{1,4}`),
		rapid.StringMatching(`[-+]?0[xX][0-9a-fA-F]{0,20}\.?[0-9a-fA-F]{0,3}([pP][-+]?[0-9]{0,3})?`),
		rapid.StringMatching(`[-+ ]?(inf|INFINITY|nan|infin|0x|\.|e)[ 1]?`),
		rapid.StringMatching(`[-+.0-9eExp_ ]{0,8}`),
	)
}

const oracleBatch = 200

func TestFloatAgainstRedis(t *testing.T) {
	conn := redistest.Dial(t, redistest.Start(t))
	gen := rapid.SliceOfN(numberTexts(), oracleBatch, oracleBatch)
	// A member longer than 64 bytes keeps Redis from using a listpack, which would drop the sign of a zero score.
	member := strings.Repeat("m", 65)
	for seed := range 25 {
		texts := gen.Example(seed)
		for _, s := range texts {
			conn.Send([]string{"DEL", "z"}, []string{"ZADD", "z", s, member}, []string{"ZSCORE", "z", member})
		}
		for _, s := range texts {
			conn.Text()
			added, score := conn.Text(), conn.Text()
			v, ok := num.ParseFloat([]byte(s))
			if ok != (added == "1") {
				t.Errorf("ParseFloat(%q): ok = %v, but Redis replied %q", s, ok, added)
			} else if got := string(num.AppendFloat17(nil, v)); ok && got != score {
				t.Errorf("%q: got score %q, Redis has %q", s, got, score)
			}
		}
	}
}

func TestLongDoubleAgainstRedis(t *testing.T) {
	conn := redistest.Dial(t, redistest.Start(t))
	gen := rapid.SliceOfN(numberTexts(), oracleBatch, oracleBatch)
	for seed := range 25 {
		texts := gen.Example(seed)
		for i := 0; i+1 < len(texts); i += 2 {
			conn.Send([]string{"SET", "k", texts[i]}, []string{"INCRBYFLOAT", "k", texts[i+1]})
		}
		for i := 0; i+1 < len(texts); i += 2 {
			conn.Text()
			want := conn.Text()
			got, err := num.AddLongDouble(nil, []byte(texts[i]), []byte(texts[i+1]))
			if err != nil {
				got = []byte("-ERR " + err.Error())
			}
			if string(got) != want {
				t.Errorf("%q + %q = %q, Redis has %q", texts[i], texts[i+1], got, want)
			}
		}
	}
}
