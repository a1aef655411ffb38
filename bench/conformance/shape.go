package conformance

import (
	"fmt"
	"regexp"
	"sort"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/gateway/resp/client"
)

// render formats a reply for comparison. Error replies are never masked or sorted, because their text is the behaviour
// under test.
func (norm normalization) render(v client.Value) string {
	if v.Kind == client.Error {
		return hide(norm.hide, v).Format()
	}
	v = hide(norm.hide, omit(norm.omit, v))
	switch {
	case norm.tolerance > 0:
		return norm.renderNear(v)
	case norm.grep != nil:
		return norm.renderMatches(v)
	case norm.size:
		return renderSize(v)
	}
	if norm.unordered {
		v = sorted(v, 1)
	}
	if norm.pairs {
		v = sorted(v, 2)
	}
	if norm.mask {
		v = masked(v)
	}
	return v.Format()
}

func (norm normalization) renderNear(v client.Value) string {
	n, err := strconv.ParseInt(string(v.Text), 10, 64)
	if err == nil && n <= norm.near && n >= norm.near-norm.tolerance {
		return fmt.Sprintf("%c~%d", v.Kind, norm.near)
	}
	return v.Format()
}

// renderMatches lists the distinct matches of the grep pattern in all strings of v, in sorted order.
func (norm normalization) renderMatches(v client.Value) string {
	found := map[string]bool{}
	eachScalar(&v, func(leaf *client.Value) {
		text := string(leaf.Text)
		if leaf.Kind == client.Verbatim {
			_, text, _ = strings.Cut(text, ":") // strip the "txt:" format prefix
		}
		for _, m := range norm.grep.FindAllString(text, -1) {
			found[client.Quote([]byte(m))] = true
		}
	})
	out := make([]string, 0, len(found)+1)
	for m := range found {
		out = append(out, "  "+m)
	}
	sort.Strings(out)
	return strings.Join(append([]string{string(v.Kind) + "matches"}, out...), "\n")
}

func renderSize(v client.Value) string {
	if v.Nil {
		return v.Format()
	}
	if v.IsAggregate() {
		return fmt.Sprintf("%c of %d", v.Kind, len(v.Elems))
	}
	return fmt.Sprintf("%c of %d bytes", v.Kind, len(v.Text))
}

// sorted sorts the elements of v by their canonical text, in groups of width elements. A map is always sorted by pairs.
// An array of nested pairs, as RESP3 returns for scores, is sorted by element.
func sorted(v client.Value, width int) client.Value {
	if !v.IsAggregate() || v.Nil {
		return v
	}
	switch {
	case v.Kind == client.Map:
		width = 2
	case len(v.Elems) > 0 && v.Elems[0].IsAggregate():
		width = 1
	}
	type group struct {
		key   string
		elems []client.Value
	}
	var groups []group
	for i := 0; i < len(v.Elems); i += width {
		elems := v.Elems[i:min(i+width, len(v.Elems))]
		var key strings.Builder
		for _, e := range elems {
			key.WriteString(e.Format())
			key.WriteByte(0)
		}
		groups = append(groups, group{key.String(), elems})
	}
	sort.SliceStable(groups, func(i, j int) bool { return groups[i].key < groups[j].key })
	out := v
	out.Elems = nil
	for _, g := range groups {
		out.Elems = append(out.Elems, g.elems...)
	}
	return out
}

// masked returns a copy of v with the same types and lengths, in which scalar values are replaced by "*".
func masked(v client.Value) client.Value {
	v = clone(v)
	eachScalar(&v, func(leaf *client.Value) {
		if !leaf.Nil && leaf.Kind != client.Null && leaf.Kind != client.Error {
			leaf.Text = []byte("*")
		}
	})
	return v
}

func hide(re *regexp.Regexp, v client.Value) client.Value {
	if re == nil {
		return v
	}
	v = clone(v)
	eachScalar(&v, func(leaf *client.Value) { leaf.Text = re.ReplaceAll(leaf.Text, []byte("*")) })
	return v
}

// omit returns v without the fields whose names match re. A field is a name followed by its value, in a map or an array
// at any depth.
func omit(re *regexp.Regexp, v client.Value) client.Value {
	if re == nil || !v.IsAggregate() {
		return v
	}
	elems := v.Elems
	v.Elems = nil
	for i := 0; i < len(elems); i++ {
		if i%2 == 0 && i+1 < len(elems) && !elems[i].IsAggregate() && re.Match(elems[i].Text) {
			i++
			continue
		}
		v.Elems = append(v.Elems, omit(re, elems[i]))
	}
	return v
}

func clone(v client.Value) client.Value {
	elems := v.Elems
	v.Elems = make([]client.Value, len(elems))
	for i, e := range elems {
		v.Elems[i] = clone(e)
	}
	return v
}

func eachScalar(v *client.Value, f func(*client.Value)) {
	if !v.IsAggregate() || v.Nil {
		f(v)
		return
	}
	for i := range v.Elems {
		eachScalar(&v.Elems[i], f)
	}
}
