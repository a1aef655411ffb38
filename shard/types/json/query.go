package json

import "github.com/troupedb/troupe/shard/data/jsondoc"

// query describes a command that reads each match of its path. An error that is nil stands for a null reply.
type query struct {
	// applies reports whether a match has a suitable type. If it is nil, all matches do.
	applies func(jsondoc.Value) bool
	// readsContent is set if write takes time in proportion to the size of the match.
	readsContent bool

	noKey error // is the error for a JSONPath if the key does not exist
	// These are the errors for a legacy path.
	legacyNoKey, legacyNoMatch, legacyWrongType error
}

func isKind(kind jsondoc.Kind) func(jsondoc.Value) bool {
	return func(v jsondoc.Value) bool { return v.Kind() == kind }
}

// nullOr replies with null if err is nil, and returns err.
func (c *call) nullOr(err error) error {
	if err == nil {
		c.Out.Null()
	}
	return err
}

// query calls write for the suitable matches of the path. The key must have been opened.
func (c *call) query(q *query, write func(*call, jsondoc.Value)) error {
	switch {
	case c.ref == 0 && c.path.Legacy:
		return c.nullOr(q.legacyNoKey)
	case c.ref == 0:
		return c.nullOr(q.noKey)
	case c.pathErr != nil && c.path.Legacy && q.legacyNoMatch == nil:
		return c.nullOr(nil)
	}
	matches, err := c.read(q.readsContent)
	switch {
	case err != nil:
		return err
	case !c.path.Legacy:
		c.Out.Array(len(matches))
	case len(matches) == 0:
		return c.nullOr(q.legacyNoMatch)
	case q.applies != nil && !q.applies(matches[0]):
		return q.legacyWrongType
	}
	for _, v := range matches {
		if q.applies == nil || q.applies(v) {
			write(c, v)
		} else {
			c.Out.Null()
		}
	}
	return nil
}

// read returns the matches of a JSONPath, or the first match of a legacy path. If content is set, it accounts for the
// work of reading all of them.
func (c *call) read(content bool) ([]jsondoc.Value, error) {
	matches, err := c.matches()
	if c.path.Legacy {
		matches = matches[:min(1, len(matches))]
	}
	if err == nil && content {
		err = c.spendOn(matches)
	}
	return matches, err
}

// spendOn accounts for the work of reading the values.
func (c *call) spendOn(values []jsondoc.Value) error {
	size := 0
	for _, v := range values {
		size += v.Size()
	}
	return c.spend(size / bytesPerWork)
}
