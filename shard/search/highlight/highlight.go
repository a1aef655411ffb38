// Package highlight implements the options HIGHLIGHT and SUMMARIZE of FT.SEARCH. An index knows which words of a field
// match, but stores no byte offsets, so this package splits the value into words again.
package highlight

import (
	"cmp"
	"slices"
	"unsafe"

	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/document"
	"github.com/troupedb/troupe/shard/search/index"
	"github.com/troupedb/troupe/shard/search/text"
	"github.com/troupedb/troupe/shard/search/work"
)

// ErrTooLarge means that a value or a row would exceed document.MaxLoadBytes.
const ErrTooLarge reply.Error = "ERR a highlighted document would exceed 16 MiB. Use shorter tags, or fewer fields."

const (
	// bytesPerWork is how much text is scanned in a unit of work, and chunkBytes how much is copied at a time.
	bytesPerWork = 16
	chunkBytes   = work.Slice * bytesPerWork
	// bytesPerMatch is the most working memory that a matching word needs.
	bytesPerMatch = int(unsafe.Sizeof(match{}) + unsafe.Sizeof(fragment{}) + unsafe.Sizeof(0))
)

// Formatter applies styles to values, and reuses its memory between them. It must not be used after an error.
type Formatter struct {
	stopWords []string

	// These fields describe the current value.
	Style
	value   []byte
	matches []match
	out     []byte
	budget  *work.Budget
	err     error

	word      []byte
	fragments []fragment
	peak      work.Peak
}

// NewFormatter returns a Formatter for an index with the given stop words.
func NewFormatter(stopWords []string) Formatter {
	const usualValueBytes, usualWordBytes = 256, 32
	return Formatter{stopWords: stopWords, out: make([]byte, 0, usualValueBytes), word: make([]byte, 0, usualWordBytes)}
}

// match is a matching word with its bounds in the value.
type match struct {
	*index.Word
	start, end int
}

// Format returns a value in a style, given its matching words in order. The result is valid until the next call.
func (f *Formatter) Format(value []byte, words []index.Word, style Style, budget *work.Budget) ([]byte, error) {
	if style.summary == nil && (style.tags == nil || len(words) == 0) {
		return value, nil
	}
	if err := f.peak.Reach(budget, len(words)*bytesPerMatch+max(len(value), cap(f.out))); err != nil {
		return nil, err
	}
	f.Style, f.value, f.budget, f.out = style, value, budget, f.out[:0]
	f.locate(words)
	switch {
	case style.summary == nil:
		f.write(0, len(value), f.matches)
	case len(f.matches) == 0:
		f.writeBeginning()
	default:
		f.writeSummary()
	}
	return f.out, cmp.Or(f.err, f.peak.Reach(budget, len(words)*bytesPerMatch+cap(f.out)))
}

// spend counts the work of handling some text, and checks the size of the result.
func (f *Formatter) spend(bytes int) {
	switch {
	case f.err != nil:
	case len(f.out) > document.MaxLoadBytes:
		f.err = ErrTooLarge
	default:
		f.err = f.budget.Spend(1 + bytes/bytesPerWork)
	}
}

// locate finds the bounds of the words.
func (f *Formatter) locate(words []index.Word) {
	f.matches = slices.Grow(f.matches[:0], len(words))
	if len(f.value) == 0 && len(words) > 0 { // With INDEXEMPTY, an empty value counts as a word.
		f.matches = append(f.matches, match{Word: &words[0]})
	}
	for number, from := 0, 0; len(words) > 0 && f.err == nil; {
		word, start, end := text.NextWord(f.word[:0], f.value, from)
		f.spend(end - from)
		f.word, from = word, end
		switch {
		case len(word) == 0:
			return
		case text.IsStopWord(f.stopWords, word):
			continue
		case number == words[0].Number:
			f.matches, words = append(f.matches, match{&words[0], start, end}), words[1:]
		}
		number++
	}
}

// write writes a range of the value, with tags around its matches.
func (f *Formatter) write(start, end int, matches []match) {
	for i := 0; f.tags != nil && i < len(matches) && f.err == nil; i++ {
		m := &matches[i]
		f.copy(start, m.start)
		f.insert(f.tags.open)
		f.copy(m.start, m.end)
		f.insert(f.tags.close)
		start = m.end
	}
	f.copy(start, end)
}

func (f *Formatter) insert(s string) {
	f.out = append(f.out, s...)
	f.spend(len(s))
}

// copy writes a range of the value. In a summary, each run of white space becomes one space.
func (f *Formatter) copy(start, end int) {
	if f.summary == nil {
		f.out = append(f.out, f.value[start:end]...)
		f.spend(end - start)
		return
	}
	for from := start; from < end && f.err == nil; from += chunkBytes {
		to := min(from+chunkBytes, end)
		for i := from; i < to; i++ {
			if !isSpace(f.value[i]) {
				f.out = append(f.out, f.value[i])
			} else if i == start || !isSpace(f.value[i-1]) {
				f.out = append(f.out, ' ')
			}
		}
		f.spend(to - from)
	}
}

func isSpace(c byte) bool { return c == ' ' || '\t' <= c && c <= '\r' }
