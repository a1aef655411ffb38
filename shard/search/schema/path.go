package schema

import (
	"bytes"
	"strings"

	"github.com/troupedb/troupe/shard/data/jsonpath"
)

// Path selects values in a document. It is the name of a field in a hash, or a JSONPath. It is immutable.
type Path struct {
	text      []byte
	parsed    *jsonpath.Path // nil for a hash, and if the text is invalid
	hasFilter bool
}

// NewPath returns a path for the documents of x. An invalid JSONPath selects nothing.
func (x *Index) NewPath(text string) *Path {
	p := &Path{text: []byte(text)}
	if x.OnJSON {
		p.parsed, p.hasFilter = parseJSONPath(p.text), strings.Contains(text, "?")
	}
	return p
}

// Resolve returns the field with the given name and its path. If there is no such field, the name is itself the path.
func (x *Index) Resolve(name string) (*Path, *Field) {
	if f := x.Field(name); f != nil {
		return f.Path, f
	}
	if !strings.HasPrefix(name, "$") { // Only a schema can have a path in the legacy syntax of JSON.
		return &Path{text: []byte(name)}, nil
	}
	return x.NewPath(name), nil
}

// parseJSONPath returns nil for an invalid path. Unlike the JSON commands, it reads "$a" as "$.a", as RediSearch does.
func parseJSONPath(text []byte) *jsonpath.Path {
	if rest, ok := bytes.CutPrefix(text, []byte("$")); ok && jsonpath.IsLegacy(text) {
		text = append([]byte("$."), rest...)
	}
	var parsed jsonpath.Path
	if err := parsed.Parse(text); err != nil {
		return nil
	}
	return &parsed
}

// String returns the text of p.
func (p *Path) String() string { return string(p.text) }

// Bytes returns the text of p, which the caller must not change.
func (p *Path) Bytes() []byte { return p.text }

// JSON returns the parsed form of p, or nil if it is not a JSONPath. A filter caches results while it is evaluated, so
// each caller gets its own copy of a path that may have one.
func (p *Path) JSON() *jsonpath.Path {
	if p.hasFilter {
		return parseJSONPath(p.text)
	}
	return p.parsed
}
