package call

import (
	"bytes"
	"cmp"
	"math"

	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/option"
	"github.com/troupedb/troupe/shard/search/query"
	"github.com/troupedb/troupe/shard/search/schema"
)

// parseFilter reads FILTER or GEOFILTER, which are older forms of the clauses of a query.
func (p *searchParser) parseFilter(keyword string) error {
	parse, fieldType, arguments := parseRange, schema.Numeric, 3
	if keyword == "GEOFILTER" {
		parse, fieldType, arguments = parseCircle, schema.Geo, 5
	}
	switch {
	case p.Len() < arguments:
		return option.Errorf("%s requires %d arguments", keyword, arguments)
	case len(p.filters) == maxFilters:
		return option.Errorf("ERR a search is limited to %d filters", maxFilters)
	}
	name, _ := p.Text()
	node, err := parse(&p.Scanner)
	if err != nil {
		return err
	}
	if f := p.options.def.Field(name); f != nil && f.Type == fieldType {
		node.Field = f.Number
	} else {
		node.Kind = query.Nothing
	}
	p.filters = append(p.filters, node)
	return nil
}

func parseRange(s *option.Scanner) (node *query.Node, err error) {
	node = query.NewNode(query.Numbers)
	node.Min, err = parseBound(s, "lower", math.Inf(1))
	if err != nil {
		return nil, err
	}
	node.Max, err = parseBound(s, "upper", math.Inf(-1))
	return node, err
}

// parseBound reads one end of a range. It makes an exclusive end inclusive by moving it toward inside.
func parseBound(s *option.Scanner, name string, inside float64) (float64, error) {
	arg, _ := s.Bytes()
	digits, isExclusive := bytes.CutPrefix(arg, []byte("("))
	x, ok := num.ParseFloat(digits)
	switch {
	case !ok:
		return 0, option.Errorf("Bad %s range: %s", name, digits)
	case isExclusive:
		return math.Nextafter(x, inside), nil
	}
	return x, nil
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
