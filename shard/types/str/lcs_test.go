package str

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// textbookLCS fills every cell of the table, and backtracks with Redis's choice among subsequences of equal length.
func textbookLCS(a, b []byte) (length int, matches []lcsMatch) {
	table := make([][]int, len(a)+1)
	for i := range table {
		table[i] = make([]int, len(b)+1)
		for j := 1; i > 0 && j <= len(b); j++ {
			if table[i][j] = max(table[i-1][j], table[i][j-1]); a[i-1] == b[j-1] {
				table[i][j] = table[i-1][j-1] + 1
			}
		}
	}
	for i, j := len(a), len(b); i > 0 && j > 0; {
		switch last := len(matches) - 1; {
		case a[i-1] != b[j-1] && table[i-1][j] > table[i][j-1]:
			i--
		case a[i-1] != b[j-1]:
			j--
		case last >= 0 && matches[last].a == i && matches[last].b == j:
			i, j = i-1, j-1
			matches[last] = lcsMatch{i, j, matches[last].n + 1}
		default:
			i, j = i-1, j-1
			matches = append(matches, lcsMatch{i, j, 1})
		}
	}
	return table[len(a)][len(b)], matches
}

func TestLCSTable(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		draw := func(label string) []byte {
			n := rapid.OneOf(rapid.IntRange(0, 300), rapid.SampledFrom([]int{63, 64, 65, 128, 192})).Draw(t, "length")
			largest := rapid.SampledFrom([]byte{0, 1, 3, 255}).Draw(t, "largest")
			return rapid.SliceOfN(rapid.ByteMax(largest), n, n).Draw(t, label)
		}
		checkLCS(t, draw("a"), draw("b"))
	})
}

func TestLCSOfEveryByte(t *testing.T) {
	var all []byte
	for b := range 256 {
		all = append(all, byte(b))
	}
	checkLCS(t, all, slices.Concat(all[200:], all[:100], all[250:]))
}

func checkLCS(t rapid.TB, a, b []byte) {
	t.Helper()
	wantLength, wantMatches := textbookLCS(a, b)
	full, lastRow := newLCSTable(a, b, true), newLCSTable(a, b, false)
	if full.length() != wantLength || lastRow.length() != wantLength {
		t.Fatalf("the lengths are %d and %d, want %d", full.length(), lastRow.length(), wantLength)
	}
	if got := lcsMatches(a, b, &full); !slices.Equal(got, wantMatches) {
		t.Fatalf("the matches are %v, want %v", got, wantMatches)
	}
}
