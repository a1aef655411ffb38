package jsondoc

import (
	"bytes"
	"slices"
)

// The bounds for the capacity of a branch. It is small because an edit logs one branch for each level.
const (
	minBranchReferences = 4
	maxBranchReferences = 12
)

// fillDivisor says that a new page is merged with a neighbor if it would be less than a third full.
const fillDivisor = 3

// needsPages reports whether a container with the given body must be stored behind a reference.
func (p *Pages) needsPages(body []byte) bool {
	if len(body) > p.PageBytes {
		return true
	}
	for range referencesAmong(body) {
		return true
	}
	return false
}

// draftValue copies a packed string, or a packed container that is not empty, to drafts.
func (p *Pages) draftValue(v Value) reference {
	if v.Kind() == String {
		return p.addDraft(slices.Concat([]byte{tagString}, v.Text()))
	}
	return p.draftContainer(v.layout(), withTags(v.Children().rest, v.Format()))
}

// draftContainer builds the tree of a container. body is a mixture of children, which have tags, and of runs. The
// format in layout is a preference, as for Builder.EndArray.
//
// The tree grows from the leaves up. Each round puts the pieces of the lowest level into pages, and the references to
// those are pieces of the next level. A run joins at its own level, so its pages are neither read nor copied, unless a
// neighbor is too small for a page of its own.
func (p *Pages) draftContainer(layout byte, body []byte) reference {
	t := treeBuilder{Pages: p, layout: layout}
	pieces := t.settleFormat(t.split(body))
	for ; len(pieces) > 1 || pieces[0].level == 0; t.level++ {
		pieces = t.raise(pieces)
	}
	return bytes.Clone(pieces[0].entries)
}

// piece is a part of a container. At level 0 it holds any number of children, and otherwise the reference to one run.
type piece struct {
	level   int
	entries []byte
}

func pieceOf(r reference) piece { return piece{r.level(), r} }

// treeBuilder is the state of Pages.draftContainer.
type treeBuilder struct {
	*Pages
	layout byte
	level  int // of the pieces that are being put into pages
}

// split divides a body into pieces, and replaces each large child by a reference.
func (t *treeBuilder) split(body []byte) (pieces []piece) {
	from := 0 // where the children begin that have no piece yet
	cutAt := func(to int) {
		if from < to {
			pieces = append(pieces, piece{0, body[from:to]})
		}
	}
	for at := 0; at < len(body); {
		if t.layout == tagObject && body[at] != tagRun {
			at += entrySize(body[at:])
		}
		entry := body[at : at+entrySize(body[at:])]
		if entry[0] == tagRun {
			cutAt(at)
			pieces, from = append(pieces, pieceOf(entry)), at+len(entry)
		} else if len(entry) > t.PageBytes {
			cutAt(at)
			child := t.draftValue(Root(entry)).appendAs(nil, tagReference)
			pieces, from = append(pieces, piece{0, child}), at+len(entry)
		}
		at += len(entry)
	}
	cutAt(len(body))
	return pieces
}

// settleFormat widens a narrow format if a new element does not fit it. It then opens all runs, because that changes
// every element.
func (t *treeBuilder) settleFormat(pieces []piece) []piece {
	format := formatOf(t.layout)
	if !format.IsNarrow() {
		return pieces
	}
	for _, p := range pieces {
		if p.level == 0 && format != Mixed {
			format = floatFormat(p.entries, format)
		}
	}
	if format == formatOf(t.layout) {
		return pieces
	}
	t.layout = tagArray + byte(format)
	return t.appendOpened(nil, pieces)
}

// appendOpened appends the children in the pieces to dst, as pieces of level 0.
func (t *treeBuilder) appendOpened(dst, pieces []piece) []piece {
	for _, p := range pieces {
		if p.level == 0 {
			dst = append(dst, p)
		} else {
			dst = t.appendOpened(dst, t.open(p))
		}
	}
	return dst
}

// open returns the content of a run's page. If that has the current level, it is a single piece.
func (t *treeBuilder) open(run piece) (pieces []piece) {
	pg := t.page(reference(run.entries).id())
	switch run.level {
	case leafLevel:
		return []piece{{0, withTags(pg[1:], formatOf(pg[0]))}}
	case t.level + 1:
		return []piece{{t.level, pg}}
	}
	for r := range pg.references() {
		pieces = append(pieces, pieceOf(r))
	}
	return pieces
}

// raise replaces the pieces of the current level by references to new pages.
func (t *treeBuilder) raise(ahead []piece) (behind []piece) {
	slices.Reverse(ahead) // Both slices are now stacks, and pending lies between their tops.
	behind = make([]piece, 0, len(ahead))
	pending := make([]byte, 0, t.capacity())
	for len(ahead) > 0 || len(pending) > 0 {
		isShort := len(pending) < t.capacity()/fillDivisor
		switch {
		case t.hasCurrentLevel(ahead):
			pending = append(pending, pop(&ahead).entries...)
		case t.hasCurrentLevel(behind):
			pending = slices.Insert(pending, 0, pop(&behind).entries...)
		case len(pending) == 0:
			behind = append(behind, pop(&ahead))
		case isShort && len(ahead) > 0:
			opened := t.open(pop(&ahead))
			slices.Reverse(opened)
			ahead = append(ahead, opened...)
		case isShort && len(behind) > 0:
			opened := t.open(pop(&behind))
			behind = append(behind, opened...)
		default:
			behind, pending = t.appendPages(behind, pending), pending[:0]
		}
	}
	return behind
}

func (t *treeBuilder) hasCurrentLevel(stack []piece) bool {
	return len(stack) > 0 && stack[len(stack)-1].level == t.level
}

func pop(stack *[]piece) (top piece) {
	last := len(*stack) - 1
	top, *stack = (*stack)[last], (*stack)[:last]
	return top
}

// capacity returns how many bytes of the current level's entries fit in a page.
func (t *treeBuilder) capacity() int {
	switch format := formatOf(t.layout); {
	case t.level > 0:
		return referenceBytes * min(max(t.PageBytes/referenceBytes, minBranchReferences), maxBranchReferences)
	case format.IsNarrow():
		return t.PageBytes / format.width() * floatEntryBytes
	}
	return t.PageBytes
}

// appendPages divides the entries among new pages of similar size, and appends a piece for each.
func (t *treeBuilder) appendPages(dst []piece, entries []byte) []piece {
	for capacity := t.capacity(); len(entries) > 0; {
		pages := (len(entries) + capacity - 1) / capacity
		size := t.itemSize(entries)
		for size*pages < len(entries) {
			next := size + t.itemSize(entries[size:])
			if next > capacity {
				break
			}
			size = next
		}
		dst, entries = append(dst, pieceOf(t.addDraft(t.newPage(entries[:size])))), entries[size:]
	}
	return dst
}

// itemSize returns the size of the first reference, element or member among the entries.
func (t *treeBuilder) itemSize(entries []byte) int {
	size := entrySize(entries)
	if t.level == 0 && t.layout == tagObject {
		size += entrySize(entries[size:])
	}
	return size
}

func (t *treeBuilder) newPage(entries []byte) page {
	switch {
	case t.level > 0:
		return bytes.Clone(entries)
	case t.layout == tagObject:
		return slices.Concat([]byte{tagObject}, entries)
	}
	format := floatFormat(entries, formatOf(t.layout))
	if format == Mixed {
		return slices.Concat([]byte{tagArray}, entries)
	}
	pg := slices.Grow(page{tagArray + byte(format)}, len(entries)/floatEntryBytes*format.width())
	return appendWithoutTags(pg, entries, format)
}
