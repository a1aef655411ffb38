package text

import (
	"fmt"
	"regexp"
	"strings"
)

// This file computes the primary code of Double Metaphone, which Lawrence Philips published in 2000. Redis does not use
// the alternate code.

// maxCodeBytes is the length at which a code is cut.
const maxCodeBytes = 4

// maxPhoneticBytes is how much of a word affects its code.
const maxPhoneticBytes = 32

// soundRule gives the sound of some letters in a context. The conditions are regular expressions, in which V stands for
// a vowel. An empty one always holds.
type soundRule struct {
	before  string // must match up to the letters
	letters string // alternatives, of which the first that fits is consumed; a final ? consumes any further byte
	after   string // must match from the end of the letters
	code    string
}

// These expressions recognize the origin of a name.
const (
	germanic = "^(van |von |sch).*"
	slavic   = "(w|k|cz)"
)

// soundRules lists the rules by priority. A letter without a rule is silent.
var soundRules = []soundRule{
	{"^", "a e i o u y", "", "A"},
	{"^", "g k p", "n", ""},
	{"", "bb b", "", "P"},

	{"[^aeiouy]a", "ch", "[^ie]|$", "K"},
	{"[bm]a", "ch", "er", "K"},
	{"^", "ca", "esar", "S"},
	{"", "ch", "ia", "K"},
	{".", "ch", "ae", "K"},
	{"^", "ch", "arac|aris|or([^e]|$)|ym|em", "K"},
	{germanic, "ch", "", "K"},
	{"or", "ch", "es|id", "K"},
	{"ar", "ch", "it", "K"},
	{"", "ch", "[ts]", "K"},
	{"^|[aoue]", "ch", "[lrnmbhfvw ]|$", "K"},
	{"^m(c.*)?", "ch", "", "K"},
	{"", "ch", "", "X"},
	{"wi", "c", "z", "K"},
	{"", "cz", "", "S"},
	{"", "cci", "a", "X"},
	{"^m", "c", "c[ei]", "K"},
	{"^m", "cc", "", "K"},
	{"", "cc", "hu", "K"},
	{"^a", "cci cce cch", "", "KS"},
	{"u", "cce", "[es]", "KS"},
	{"", "cci cce cch", "", "X"},
	{"", "ci ce cy", "", "S"},
	{"", "cc ck cg cq c", "", "K"},

	{"", "dgi dge dgy", "", "J"},
	{"", "dg", "", "TK"},
	{"", "dt dd d", "", "T"},
	{"", "ff f vv v", "", "F"},

	{"^", "gh", "i", "J"},
	{"^|[^aeiouy]", "gh", "", "K"},
	{"[bhd]..?|[bh]...|i", "gh", "", ""},
	{"[cglrt].u", "gh", "", "F"},
	{"", "gh", "", "K"},
	{"^V", "gn", "", "KN"},
	{slavic + ".*", "gn", "", "KN"},
	{"", "gn", "ey|.*" + slavic, "KN"},
	{"", "gn", "", "N"},
	{"^", "g", "y|e[spblyir]|i[blne]", "K"},
	{germanic, "g", "[eiy]", "K"},
	{"^[drm]an(ger.*)?|[ei]", "g", "er", "J"},
	{"^[drm]anger.*|[eiro]", "g", "y", "J"},
	{"", "g", "e[rt]|y", "K"},
	{"", "g", "[ei]", "J"},
	{germanic, "gg", "", "K"},
	{"[ao]", "gg", "i", "J"},
	{"", "gg g", "", "K"},

	{"^|V", "h", "V", "H"},

	{"^", "j", "ose( |$)", "H"},
	{"^san .*", "j", "", "H"},
	{"", "j", "ose|$", "J"},
	{"[skl]", "jj j", "", ""},
	{".", "j", "[ltksnmbz]", ""},
	{"", "jj j", "", "J"},

	{"", "kk k qq q", "", "K"},
	{"", "ll l", "", "L"},
	{"u", "mb", "er|$", "M"},
	{"", "mm m", "", "M"},
	{"", "nn n", "", "N"},

	{"^", "p", "s", ""},
	{"", "ph", "", "F"},
	{"", "pp pb p", "", "P"},

	{"(m[ea]|" + slavic + ".*)ie", "r", "$", "R"},
	{"ie", "r", "$", ""},
	{"", "rr r", "", "R"},

	{"[iy]", "s", "l", ""},
	{"^", "s", "ugar", "X"},
	{"", "sh", "eim|oek|ol[mz]", "S"},
	{"", "sch", "oo|uy|e[dm]", "SK"},
	{"", "sh sch", "", "X"},
	{"", "sci sce scy", "", "S"},
	{"", "sc?", "", "SK"},
	{"[ao]i", "s", "$", ""},
	{"", "ss sz s", "", "S"},

	{"", "t", "ion|ia", "X"},
	{"", "tch", "", "X"},
	{"", "th", "[oa]m", "T"},
	{germanic, "th tt", "", "T"},
	{"", "tth th", "", "0"},
	{"", "tt td t", "", "T"},

	{"^", "w", "r", ""},
	{"", "wr", "", "R"},
	{"^", "wicz witz", "", "ATS"},
	{"^", "w", "V|h", "A"},
	{"^sch.*", "w", "", ""},
	{"", "wicz witz", "", "TS"},

	{"^", "x", "", "S"},
	{"[ao]u", "x", "$", ""},
	{"", "xc xx x", "", "KS"},

	{"", "zh", "", "J"},
	{"", "zz z", "", "S"},
}

// compiledRule is a soundRule for one of its alternatives. A nil condition always holds.
type compiledRule struct {
	before, after *regexp.Regexp
	letters, code string
	length        int // the number of bytes to consume
}

// rulesByLetter holds the rules by the first of their letters.
var rulesByLetter = compileRules()

func compileRules() (rules [256][]compiledRule) {
	for _, r := range soundRules {
		before, after := compileCondition("(%s)$", r.before), compileCondition("^(%s)", r.after)
		for letters := range strings.FieldsSeq(r.letters) {
			rule := compiledRule{before, after, strings.TrimSuffix(letters, "?"), r.code, len(letters)}
			rules[letters[0]] = append(rules[letters[0]], rule)
		}
	}
	return rules
}

func compileCondition(format, condition string) *regexp.Regexp {
	if condition == "" {
		return nil
	}
	return regexp.MustCompile(fmt.Sprintf(format, strings.ReplaceAll(condition, "V", "[aeiouy]")))
}

// PhoneticCode returns a code that is equal for lower-case words that sound alike. It is empty if no letter has a
// sound.
func PhoneticCode(word string) string {
	word = word[:min(len(word), maxPhoneticBytes)]
	code := make([]byte, 0, 2*maxCodeBytes)
	for i := 0; i < len(word) && len(code) < maxCodeBytes; {
		sound, length := soundAt(word, i)
		code, i = append(code, sound...), i+length
	}
	return string(code[:min(len(code), maxCodeBytes)])
}

func soundAt(word string, i int) (code string, length int) {
	for _, r := range rulesByLetter[word[i]] {
		rest, found := strings.CutPrefix(word[i:], r.letters)
		if found && holds(r.after, rest) && holds(r.before, word[:i]) {
			return r.code, r.length
		}
	}
	return "", 1
}

func holds(condition *regexp.Regexp, s string) bool {
	return condition == nil || condition.MatchString(s)
}
