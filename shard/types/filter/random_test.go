package filter_test

import (
	"math/rand/v2"
	"strconv"
	"strings"
)

// generator makes random commands on the Bloom filter "b" and the cuckoo filter "c". The filters are small, so that
// they often grow, fill up and are compacted.
type generator struct{ *rand.Rand }

func newGenerator(seed uint64) generator { return generator{rand.New(rand.NewPCG(seed, 1))} }

func (g generator) pick(choices ...string) string { return choices[g.IntN(len(choices))] }

// expand replaces the placeholders in a command: i is an item, m is many items, and n, s and e are a capacity, a small
// number and an error rate.
func (g generator) expand(template string) (args []string) {
	for arg := range strings.FieldsSeq(template) {
		switch arg {
		case "i":
			n := g.IntN(80)
			args = append(args, strings.Repeat("é", n%11)+strconv.Itoa(n))
		case "m":
			args = append(args, g.expand(strings.Repeat("i ", 1+g.IntN(1<<g.IntN(8))))...)
		case "n":
			args = append(args, strconv.Itoa(g.IntN(40)))
		case "s":
			args = append(args, strconv.Itoa(g.IntN(5)))
		case "e":
			args = append(args, g.pick("0.9", "0.1", "0.03", "0.01", "0.001", "1e-9", "1e-322"))
		default:
			args = append(args, arg)
		}
	}
	return args
}

func (g generator) creations() [][]string {
	return [][]string{
		g.expand(g.pick("BF.RESERVE b e n", "BF.RESERVE b e n NONSCALING", "BF.RESERVE b e n EXPANSION s",
			"BF.INSERT b CAPACITY n ERROR e EXPANSION s ITEMS m")),
		g.expand(g.pick("CF.RESERVE c n EXPANSION s", "CF.RESERVE c n BUCKETSIZE s MAXITERATIONS n",
			"CF.INSERT c CAPACITY n ITEMS m")),
	}
}

func (g generator) command() []string {
	return g.expand(g.pick(
		"BF.ADD b i", "BF.MADD b m", "BF.INSERT b NOCREATE ITEMS i i", "BF.EXISTS b i", "BF.MEXISTS b m", "BF.CARD b",
		"BF.INFO b", "BF.DEBUG b", "BF.SCANDUMP b n", "BF.LOADCHUNK b n i",
		"CF.ADD c i", "CF.ADDNX c i", "CF.INSERT c ITEMS i i i", "CF.INSERTNX c ITEMS m", "CF.EXISTS c i",
		"CF.MEXISTS c m", "CF.COUNT c i", "CF.DEL c i", "CF.DEL c i", "CF.DEL c i", "CF.DEL c i", "CF.COMPACT c",
		"CF.INFO c", "CF.DEBUG c", "CF.SCANDUMP c 0", "CF.SCANDUMP c 1",
	))
}

// sequence returns commands that create both filters and then use them.
func (g generator) sequence() [][]string {
	all := append(g.creations(), g.expand("BF.ADD b i"), g.expand("CF.ADD c i"))
	for range 150 {
		all = append(all, g.command())
	}
	return all
}
