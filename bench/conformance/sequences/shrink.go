package sequences

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// shrinkTimeout limits the time spent searching for a shorter sequence.
const shrinkTimeout = 15 * time.Second

// Shrink searches for the shortest sequence that still produces a difference. The found argument must be the result of
// running seq.
func (cmp *Comparer) Shrink(seq Sequence, found *Difference) (Sequence, *Difference) {
	end := time.Now().Add(shrinkTimeout)
	differs := func(calls []Call) bool {
		if time.Now().After(end) || cmp.err() != nil {
			return false
		}
		d, err := cmp.Run(Sequence{Setup: seq.Setup, Calls: calls})
		if d == nil || err != nil {
			return false
		}
		if d.Call < len(calls) {
			calls = calls[:d.Call+1]
		}
		seq.Calls, found = slices.Clone(calls), d
		return true
	}
	if found.Call < len(seq.Calls) {
		seq.Calls = seq.Calls[:found.Call+1]
	}
	if !differs(seq.Calls) {
		found.Description += "\n(not reproducible: the sequence showed no difference when it was run again)"
		return seq, found
	}
	for size := len(seq.Calls) / 2; size > 0; {
		if removed := removeChunks(func() []Call { return seq.Calls }, size, differs); !removed || size > 1 {
			size /= 2
		}
	}
	for i := 0; i < len(seq.Calls); i++ {
		for _, simplify := range simplifications(&seq.Calls[i]) {
			for simplify != nil && i < len(seq.Calls) {
				next := simplify(&seq.Calls[i])
				if next == nil || !differs(withCall(seq.Calls, i, *next)) {
					break
				}
			}
		}
	}
	return seq, found
}

// removeChunks tries to remove each group of size consecutive calls, and reports whether it removed any.
func removeChunks(calls func() []Call, size int, differs func([]Call) bool) (removed bool) {
	for at := 0; at < len(calls()); {
		rest := slices.Delete(slices.Clone(calls()), at, min(at+size, len(calls())))
		if len(rest) > 0 && differs(rest) {
			removed = true
		} else {
			at += size
		}
	}
	return removed
}

func withCall(calls []Call, i int, call Call) []Call {
	out := slices.Clone(calls)
	out[i] = call
	return out
}

// simplifications returns the ways to simplify c. Each function returns a call that is one step simpler, or nil if its
// simplification does not apply.
func simplifications(c *Call) []func(*Call) *Call {
	out := []func(*Call) *Call{
		func(c *Call) *Call { return modifiedCopy(c, c.Node != 0, func(c *Call) { c.Node = 0 }) },
		func(c *Call) *Call { return modifiedCopy(c, c.Mode != Plain, func(c *Call) { c.Mode = Plain }) },
		func(c *Call) *Call { return modifiedCopy(c, len(c.Inner) == 1, func(c *Call) { *c = c.Inner[0] }) },
	}
	for i := len(c.Inner) - 1; i >= 0; i-- {
		out = append(out, func(c *Call) *Call {
			return modifiedCopy(c, len(c.Inner) > 1 && i < len(c.Inner), func(c *Call) {
				c.Inner = slices.Delete(slices.Clone(c.Inner), i, i+1)
			})
		})
	}
	for i := len(c.Args) - 1; i > 1; i-- {
		for _, n := range []int{1, 2} {
			out = append(out, func(c *Call) *Call {
				return modifiedCopy(c, i+n <= len(c.Args), func(c *Call) {
					c.Args = slices.Delete(slices.Clone(c.Args), i, i+n)
				})
			})
		}
	}
	return out
}

func modifiedCopy(c *Call, applicable bool, change func(*Call)) *Call {
	if !applicable {
		return nil
	}
	next := *c
	change(&next)
	return &next
}

// Report formats a difference and the sequence that reproduces it. The sequence is written as a conformance case, and
// its lines can also be pasted into redis-cli.
func Report(seq Sequence, d *Difference) string {
	var b strings.Builder
	fmt.Fprintf(&b, "=== seed %d\n", seq.Seed)
	for _, pair := range seq.Setup {
		fmt.Fprintf(&b, "CONFIG SET %s %s\n", pair[0], pair[1])
	}
	for i := range seq.Calls {
		if n := seq.Calls[i].Node; n > 0 {
			fmt.Fprintf(&b, "# at node %d\n", n+1)
		}
		b.WriteString(seq.Calls[i].String() + "\n")
	}
	b.WriteString("\n" + d.Description)
	return b.String()
}
