package json

import (
	"slices"

	"github.com/troupedb/troupe/shard/data/jsondoc"
	"github.com/troupedb/troupe/shard/engine"
)

// update describes a command that changes each suitable match of its path, and has a result for each.
type update struct {
	event   string
	applies func(jsondoc.Value) bool
	// legacyNoMatch is the error for a legacy path without a suitable match.
	legacyNoMatch error
	// shifts is set if the command moves elements within arrays. That determines the result for a legacy path.
	shifts bool
}

// change appends the replacement of v to document, and at most one value to result.
type change func(document, result *jsondoc.Builder, v jsondoc.Value) error

// results holds the result of a change for each match.
type results struct {
	jsondoc.Builder
	spans   []span // in Buf, by match; empty for a match without a result
	matches []int  // the index of the match for each target of the change
}

type span struct{ from, to int }

func (r *results) reset() {
	const spanBytes = 16
	r.Buf, r.spans, r.matches = emptied(r.Buf), r.spans[:0], r.matches[:0]
	if cap(r.spans)*spanBytes > engine.MaxScratchBytes {
		r.spans, r.matches = nil, nil
	}
}

// of returns the result for a match. If there is none, ok is false and v is null.
func (r *results) of(match int) (v jsondoc.Value, ok bool) {
	s := r.spans[match]
	return jsondoc.Root(r.Buf[s.from:s.to]), s.to > s.from
}

// apply changes the suitable matches, and stores the document if any change has a result. If single is set, there must
// be a suitable match, and the one whose result a legacy path replies with is returned.
func (c *call) apply(u *update, single bool, f change) (last int, err error) {
	matches, err := c.matches()
	if err != nil {
		return 0, err
	}
	r, targets := &c.results, matches[:0]
	r.spans = slices.Grow(r.spans, len(matches))[:len(matches)]
	clear(r.spans)
	for i, v := range matches {
		if u.applies(v) {
			targets, r.matches = append(targets, v), append(r.matches, i)
		}
	}
	switch {
	case len(targets) == 0 && single:
		return 0, u.legacyNoMatch
	case len(targets) == 0:
		return 0, nil
	case u.shifts && single:
		last = r.matches[jsondoc.ChangedLast(c.root, targets)]
	default:
		last = r.matches[len(targets)-1]
	}
	err = c.edit(targets, func(document *jsondoc.Builder, i int, v jsondoc.Value) error {
		from := len(r.Buf)
		err := f(document, &r.Builder, v)
		r.spans[r.matches[i]] = span{from, len(r.Buf)}
		return err
	})
	if err == nil && (len(r.Buf) > 0 || single) {
		c.store(c.editor.Buf, u.event)
	}
	return last, err
}

// runEditor calls Editor.Apply. That is charged with the whole document, because an edit can free or convert most of
// it, unless the edit turns out to be in place. Finding that out is quick if a paged document has one target.
func (c *call) runEditor(targets []jsondoc.Value, f jsondoc.Change) error {
	if c.paged == nil || len(targets) > 1 || targets[0].Format().IsNarrow() {
		if err := c.charge(c.size); err != nil {
			return err
		}
	}
	c.isEdited = true
	if err := c.editor.Apply(c.root, targets, f); err != nil {
		return err
	}
	if copied, ok := c.editor.InPlace(); ok {
		return c.charge(copied)
	}
	return c.charge(c.size)
}

// edit builds the changed document in c.editor.Buf. A path can also multiply a value, so what is written beyond the
// document and the arguments needs free memory and counts as work.
func (c *call) edit(targets []jsondoc.Value, f jsondoc.Change) error {
	if err := c.spend(editWork * len(targets)); err != nil {
		return err
	}
	const copiedPerWork = 4 * bytesPerWork
	spent, reserved := 0, len(c.input.Buf)
	return c.runEditor(targets, func(document *jsondoc.Builder, i int, v jsondoc.Value) error {
		if err := f(document, i, v); err != nil {
			return err
		}
		if extra := document.Written() - c.size - len(c.input.Buf); len(targets) > 1 && extra > 0 {
			if !c.MayPad(extra) {
				return errReplied
			}
			if err := c.spend(extra/copiedPerWork - spent); err != nil {
				return err
			}
			spent = extra / copiedPerWork
		}
		if size := document.Written() + len(c.results.Buf); size > reserved {
			if err := c.reserve(size - reserved); err != nil {
				return err
			}
			reserved = size
		}
		return c.charge(document.Written())
	})
}

// update changes the suitable matches of the path, and calls write for the results. The key must exist.
func (c *call) update(u *update, f change, write func(*call, jsondoc.Value)) error {
	last, err := c.apply(u, c.path.Legacy, f)
	switch {
	case err != nil:
	case c.path.Legacy:
		c.writeResult(last, write)
	default:
		c.writeResults(write)
	}
	return err
}

func (c *call) writeResults(write func(*call, jsondoc.Value)) {
	c.Out.Array(len(c.results.spans))
	for match := range c.results.spans {
		c.writeResult(match, write)
	}
}

func (c *call) writeResult(match int, write func(*call, jsondoc.Value)) {
	if v, ok := c.results.of(match); ok {
		write(c, v)
	} else {
		c.Out.Null()
	}
}
