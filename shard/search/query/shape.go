package query

import (
	"errors"
	"strings"

	"github.com/troupedb/troupe/shard/search/option"
	"github.com/troupedb/troupe/shard/search/schema"
	"github.com/troupedb/troupe/shard/search/shape"
)

var relations = map[string]shape.Relation{
	"WITHIN": shape.Within, "CONTAINS": shape.Contains, "INTERSECTS": shape.Intersects, "DISJOINT": shape.Disjoint,
}

// MaxShapes limits the number of shape clauses. Together they may have shape.MaxVertices.
const MaxShapes = 1024

// shape parses the rest of "WITHIN $wkt]".
func (p *parser) shape(name, relation token) *Node {
	n, operand := p.node(Shape), p.advance()
	p.expect(']')
	n.Relation, n.Text = relations[strings.ToUpper(relation.text)], p.value(operand)
	if n.Relation == 0 {
		p.fail("Syntax error: Expecting a geoshape predicate at offset %d", operand.offset)
	}
	n.Field, _ = p.field(name, schema.Shape)
	text := []byte(n.Text)
	p.shapes, p.vertices = p.shapes+1, p.vertices+shape.CountVertices(text)
	if p.shapes > MaxShapes || p.vertices > shape.MaxVertices {
		p.fail("ERR the query has more than %d shapes or %d vertices", MaxShapes, shape.MaxVertices)
	}
	if p.err == nil && p.invalid == nil {
		parsed, err := shape.Parse(text, p.def.Fields[n.Field].System)
		n.Shape, p.invalid = parsed, ShapeError(err)
	}
	return n
}

// ShapeError turns a shape.Error into the reply to a query, and leaves other errors as they are.
func ShapeError(err error) error {
	if reason, ok := errors.AsType[shape.Error](err); ok {
		return option.Errorf("Error querying geoshape index: %s", reason.Error())
	}
	return err
}
