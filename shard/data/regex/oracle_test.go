package regex_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/redistest"
	"github.com/troupedb/troupe/shard/data/regex"
)

var (
	subjects = []string{"", "a", "b", "A", "ab", "aab", "ba b", "a\nb", "_1", "-", "a.b", "]", "\xc3\xa9", "abab ", `\`}
	// The assertions are paired with bytes, because Redis wrongly treats an optional one, such as ^?, as mandatory.
	tokens = strings.Fields(`a a b b A . | | ( ( ) ) * + ? {2} {1,2} {,1} {2,} {0} {2,1} {300} [ab] [^a] [A-a] [b-a]
		[]a] [a-] [[:alpha:]] [^[:upper:]] [[:x:]] [[.a.]] [\] \w \W \d \s \. \\ \n \x2e \x{e9} \Qa.\E \1 - ] }
		(^.) (.$) (\b.) (.\b) (.\B) (\<.) (.\>) (?: (?i) (?-i: (?n) (?#a)`)
)

// grep returns the reply of ARGREP for a pattern over the subjects.
func grep(pattern string, nocase bool) string {
	budget := math.MaxInt
	re, err := regex.Compile([]byte(pattern), nocase, &budget)
	if err != nil {
		return "-ERR " + err.Error() + "\r\n"
	}
	var found []string
	for i, s := range subjects {
		if re.Match([]byte(s), &budget) {
			found = append(found, fmt.Sprintf(":%d\r\n", i))
		}
	}
	return fmt.Sprintf("*%d\r\n%s", len(found), strings.Join(found, ""))
}

func TestAgainstRedis(t *testing.T) {
	conn := redistest.Dial(t, target.StartRedis8(t).Addr)
	conn.Raw(append([]string{"ARSET", "k", "0"}, subjects...)...)
	random := rand.New(rand.NewPCG(1, 1))
	for range 20_000 {
		pattern := ""
		for range 1 + random.IntN(5) {
			pattern += tokens[random.IntN(len(tokens))]
		}
		option := []string{"OR", "NOCASE"}[random.IntN(2)]
		want := string(conn.Raw("ARGREP", "k", "-", "+", "RE", pattern, option))
		if got := grep(pattern, option == "NOCASE"); got != want {
			t.Errorf("%s %s: got %q, Redis has %q", pattern, option, got, want)
		}
	}
}
