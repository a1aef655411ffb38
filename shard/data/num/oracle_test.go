package num_test

import (
	"math"
	"math/rand/v2"
	"strconv"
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
	conn := redistest.Dial(t, redistest.Start8(t))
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
			} else if got := string(num.AppendDouble(nil, v)); ok && got != score {
				t.Errorf("%q: got score %q, Redis has %q", s, got, score)
			}
		}
	}
}

// TestDigitsAgainstRedis checks that doubles of every magnitude are printed with the same digits as in Redis.
func TestDigitsAgainstRedis(t *testing.T) {
	conn := redistest.Dial(t, redistest.Start8(t))
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		values := make([]float64, oracleBatch)
		for i := range values {
			values[i] = [...]float64{
				math.Float64frombits(random.Uint64N(math.Float64bits(math.MaxFloat64))),
				math.Ldexp(1, random.IntN(2098)-1074),
				random.NormFloat64() * math.Pow10(random.IntN(40)-12),
				float64(random.IntN(1e6)+1) * math.Pow10(random.IntN(40)-15),
			}[i%4]
			text := strconv.FormatFloat(values[i], 'g', -1, 64)
			conn.Send([]string{"ZADD", "z", text, "m"}, []string{"ZSCORE", "z", "m"})
		}
		for _, v := range values {
			conn.Text()
			if got, want := string(num.AppendDouble(nil, v)), conn.Text(); got != want {
				t.Fatalf("%v is printed as %s, but Redis prints %s", v, got, want)
			}
		}
	}
}

func TestLongDoubleAgainstRedis(t *testing.T) {
	conn := redistest.Dial(t, redistest.Start8(t))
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
