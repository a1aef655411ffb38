package call

import (
	"bytes"
	"cmp"
	"math"
	"strings"

	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/option"
	"github.com/troupedb/troupe/shard/search/query"
	"github.com/troupedb/troupe/shard/search/schema"
)

// filter is a FILTER or GEOFILTER, which are older forms of the clauses of a query.
type filter struct {
	field     string
	fieldType schema.Type
	node      *query.Node
}

func (p *searchParser) parseFilter(keyword string) (err error) {
	f, arguments := filter{fieldType: schema.Numeric}, 3
	if keyword == "GEOFILTER" {
		f.fieldType, arguments = schema.Geo, 5
	}
	switch {
	case p.Len() < arguments:
		return option.Errorf("%s requires %d arguments", keyword, arguments)
	case len(p.filters) == maxFilters:
		return option.Errorf("ERR a search is limited to %d filters", maxFilters)
	}
	f.field, _ = p.Text()
	if f.fieldType == schema.Geo {
		f.node, err = parseCircle(&p.Scanner)
	} else {
		f.node, err = parseRange(&p.Scanner, f.field)
	}
	p.filters = append(p.filters, f)
	return err
}

// applyFilters intersects the query with the filters. In dialect 1, a filter on an unsuitable field matches nothing.
func (p *searchParser) applyFilters(q *query.Query) error {
	if len(p.filters) > 0 {
		q.Root = query.NewNode(query.Intersection, q.Root)
	}
	for _, f := range p.filters {
		switch field := p.options.def.Field(f.field); {
		case field != nil && field.Type == f.fieldType:
			f.node.Field = field.Number
		case p.options.Dialect == 1:
			f.node.Kind = query.Nothing
		case field == nil:
			return option.Errorf("Unknown Field '%s'", f.field)
		default:
			return option.Errorf("Field is not a %s field, field: %s", strings.ToLower(f.fieldType.String()), f.field)
		}
		q.Root.Children = append(q.Root.Children, f.node)
	}
	return nil
}

func parseRange(s *option.Scanner, field string) (*query.Node, error) {
	low, first, lowErr := parseBound(s, "lower", math.Inf(1))
	high, last, highErr := parseBound(s, "upper", math.Inf(-1))
	node, err := query.NewNode(query.Numbers), cmp.Or(lowErr, highErr)
	if err == nil && low > high {
		err = option.Errorf("Invalid numeric range (min > max): @%s:[%f %f]", field, low, high)
	}
	node.Min, node.Max, node.OpenMin, node.OpenMax = first, last, first != low, last != high
	return node, err
}

// parseBound reads one end of a range. If that is exclusive, inclusive is the next number toward inside.
func parseBound(s *option.Scanner, name string, inside float64) (bound, inclusive float64, err error) {
	arg, _ := s.Bytes()
	digits, isExclusive := bytes.CutPrefix(arg, []byte("("))
	bound, ok := num.ParseFloat(digits)
	switch {
	case !ok:
		return 0, 0, option.Errorf("Bad %s range: %s", name, digits)
	case isExclusive:
		return bound, math.Nextafter(bound, inside), nil
	}
	return bound, bound, nil
}

var metersPerUnit = map[string]float64{"M": 1, "KM": 1000, "MI": 1609.34, "FT": 0.3048}

func parseCircle(s *option.Scanner) (*query.Node, error) {
	lon, lonErr := s.Float()
	lat, latErr := s.Float()
	radius, radiusErr := s.Float()
	err := cmp.Or(option.Bad("<lon>", lonErr), option.Bad("<lat>", latErr), option.Bad("<radius>", radiusErr))
	unit, node := metersPerUnit[s.Keyword()], query.NewNode(query.Circle)
	node.Center.Lon, node.Center.Lat, node.Meters = lon, lat, radius*unit
	switch {
	case err != nil:
		return nil, err
	case unit == 0:
		return nil, option.Errorf("Unknown distance unit %s", s.Last())
	case !node.Center.Valid():
		return nil, reply.Error("Invalid GeoFilter lat/lon")
	case radius <= 0:
		return nil, reply.Error("Invalid GeoFilter radius")
	}
	return node, nil
}
