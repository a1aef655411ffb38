package call

import (
	"slices"

	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/highlight"
	"github.com/troupedb/troupe/shard/search/index"
	"github.com/troupedb/troupe/shard/search/option"
	"github.com/troupedb/troupe/shard/search/query"
	"github.com/troupedb/troupe/shard/search/schema"
)

const (
	defaultLimit = 10
	// maxReturned limits the properties in RETURN, and maxFilters the options FILTER and GEOFILTER.
	maxReturned = schema.MaxFields
	maxFilters  = schema.MaxFields
	// maxReturnBytes limits the size of the list after RETURN, because parsing a path takes 50 times its size.
	maxReturnBytes = 256 << 10
)

// searchParser holds the options of FT.SEARCH that can only be resolved once the query has been parsed.
type searchParser struct {
	option.Scanner
	*search
	returnList [][]byte
	filters    []filter
	highlights *highlight.Options // nil if there are none
}

// ParseSearch is the Parser of FT.SEARCH.
func ParseSearch(def *schema.Index, args [][]byte, env Env) (Call, error) {
	q := &search{
		options: NewOptions(def, env), resp3: env.RESP3, limit: defaultLimit, withContent: true, returnsAll: true,
	}
	p := searchParser{Scanner: option.Scanner{Args: args, Pos: queryPosition + 1}, search: q}
	for p.Len() > 0 {
		if err := p.option(p.Keyword()); err != nil {
			return nil, err
		}
	}
	if q.explainsScores && !q.withScores {
		return nil, errExplainScore
	}
	if err := p.query(args[queryPosition]); err != nil {
		return nil, err
	}
	if err := p.resolveSortBy(); err != nil {
		return nil, err
	}
	if err := p.resolveReturned(); err != nil {
		return nil, err
	}
	if err := p.resolveStyles(); err != nil {
		return nil, err
	}
	q.plan()
	return q, nil
}

func (p *searchParser) option(keyword string) error {
	switch keyword {
	case "NOCONTENT":
		p.withContent = false
	case "WITHSCORES":
		p.withScores = true
	case "WITHPAYLOADS":
		p.withPayloads = true
	case "WITHSORTKEYS":
		p.withSortKeys = true
	case "EXPLAINSCORE":
		p.explainsScores = true
	case "HIGHLIGHT", "SUMMARIZE":
		return p.parseStyle(keyword)
	case "LIMIT":
		return p.parseLimit()
	case "SORTBY":
		return p.parseSortBy()
	case "RETURN":
		return p.parseReturn()
	case "FILTER", "GEOFILTER":
		return p.parseFilter(keyword)
	case "ADDSCORES":
		return reply.Error("ADDSCORES is not supported on FT.SEARCH")
	case "WITHCURSOR":
		return option.Unsupported("WITHCURSOR in FT.SEARCH")
	default:
		known, err := p.options.Parse(keyword, &p.Scanner)
		if !known {
			return UnknownArgument(&p.Scanner)
		}
		return err
	}
	return nil
}

func (p *searchParser) parseLimit() error {
	if p.Len() < 2 {
		return reply.Error("LIMIT requires two arguments")
	}
	offset, offsetErr := p.Count()
	limit, limitErr := p.Count()
	switch maxResults := p.options.Settings.MaxSearchResults; {
	case offsetErr != nil || limitErr != nil:
		return reply.Error("LIMIT needs two numeric arguments")
	case limit == 0 && offset > 0:
		return reply.Error("The `offset` of the LIMIT must be 0 when `num` is 0")
	case limit > maxResults:
		return option.Errorf("LIMIT exceeds maximum of %d", maxResults)
	case offset > maxResults:
		return option.Errorf("OFFSET exceeds maximum of %d", maxResults)
	}
	p.offset, p.limit = offset, limit
	return nil
}

func (p *searchParser) parseSortBy() error {
	name, err := p.Text()
	switch {
	case p.sortBy != nil:
		return reply.Error("Multiple SORTBY steps are not allowed")
	case err != nil:
		return reply.Error("Bad SORTBY arguments")
	}
	p.sortBy, p.descending = &property{name: name}, !p.Accept("ASC") && p.Accept("DESC")
	if option.Is(p.Peek(), "MAX") {
		return reply.Error("SORTBY MAX is not supported by FT.SEARCH")
	}
	return nil
}

func (p *searchParser) parseReturn() (err error) {
	p.returnList, err = p.List()
	p.returnsAll = false
	if argbuf.Size(p.returnList) > maxReturnBytes {
		return option.Errorf("RETURN exceeds maximum of %d bytes", maxReturnBytes)
	}
	return option.Bad("RETURN", err)
}

func (p *searchParser) query(text []byte) (err error) {
	p.format, err = p.options.Format(p.resp3)
	if err != nil {
		return err
	}
	q, err := query.Parse(p.options.def, string(text), p.options.Options)
	if err != nil {
		return err
	}
	p.options.Request.Query, p.nearest = q, slices.Index(q.Yields, q.KNN)
	return p.applyFilters(q)
}

// resolve returns the property with the given name.
func (q *search) resolve(name string) property {
	hasName := func(v *query.Vector) bool { return v.Alias == name }
	p := property{name: name, distance: slices.IndexFunc(q.options.Request.Query.Yields, hasName)}
	if p.distance == none && name != keyProperty {
		p.path, p.field = q.options.def.Resolve(name)
	}
	return p
}

func (p *searchParser) resolveSortBy() error {
	if p.sortBy == nil || p.limit == 0 {
		p.sortBy = nil
		return nil
	}
	*p.sortBy = p.resolve(p.sortBy.name)
	if p.sortBy.distance == none && p.sortBy.field == nil {
		return option.Errorf("Property `%s` not loaded nor in schema", p.sortBy.name)
	}
	return nil
}

// resolveReturned lists the properties of a row. As in RediSearch, the distances and the sort key come first.
func (p *searchParser) resolveReturned() error {
	requested, err := p.requestedProperties()
	if err != nil {
		return err
	}
	var leading []property
	for _, clause := range p.options.Request.Query.Yields {
		leading = append(leading, p.resolve(clause.Alias))
	}
	if p.sortBy != nil && p.sortBy.distance == none && !isSetting(p.options.def, p.sortBy.name) {
		leading = append(leading, *p.sortBy)
	}
	if p.returnsAll {
		p.returned = leading
		return nil
	}
	if p.highlights != nil { // The fields that HIGHLIGHT and SUMMARIZE list come next.
		for _, name := range p.highlights.Fields {
			leading = append(leading, property{name: name})
		}
	}
	moveToFront(requested, leading)
	p.returned, p.withContent = requested, p.withContent && len(p.returnList) > 0
	return nil
}

// moveToFront moves the properties with the names of the leading ones to the front, in that order.
func moveToFront(properties, leading []property) {
	for _, next := range leading {
		if i := find(properties, next.name); i != none {
			moved := properties[i]
			copy(properties[1:], properties[:i])
			properties[0], properties = moved, properties[1:]
		}
	}
}

// requestedProperties parses the list of RETURN. Of several properties with the same name, the first one counts.
func (p *searchParser) requestedProperties() (properties []property, err error) {
	for s, n := (option.Scanner{Args: p.returnList}), 0; s.Len() > 0; n++ {
		name, _ := s.Text()
		next, hasAlias := p.resolve(name), s.Accept("AS")
		if hasAlias {
			next.name, err = s.Text()
		}
		switch {
		case err != nil:
			return nil, reply.Error("RETURN path AS name - must be accompanied with NAME")
		case hasAlias && option.Is(s.Last(), "AS"):
			return nil, reply.Error("Alias for RETURN cannot be `AS`")
		case n == maxReturned:
			return nil, option.Errorf("ERR RETURN is limited to %d fields", maxReturned)
		case find(properties, next.name) == none && !isSetting(p.options.def, next.name):
			properties = append(properties, next)
		}
	}
	return properties, nil
}

// find returns the position of the property with the given name, or none.
func find[T string | []byte](properties []property, name T) int {
	return slices.IndexFunc(properties, func(p property) bool { return p.name == string(name) })
}

// plan completes the request. If the index cannot choose a part's rows, it returns all matches to the server.
func (q *search) plan() {
	r := &q.options.Request
	q.limit = min(q.limit, q.options.Settings.MaxSearchResults-q.offset)
	if q.limit == 0 || q.sortBy != nil && !q.withScores {
		r.Scorer = index.Unscored
	}
	r.Limit, r.WithDetails = q.offset+q.limit, q.styles != nil || q.explainsScores
	switch {
	case q.nearest != none:
		r.Order, r.Limit = index.Order{By: index.ByDistance, Position: q.nearest}, index.All
	case q.sortBy == nil:
		r.Order.By = index.ByScore
	case q.sortBy.needsDocument() || r.Scorer == index.BM25StdNorm: // That scorer needs the highest of all scores.
		r.Order.By, r.Limit = index.Unordered, index.All
	case q.sortBy.distance != none:
		r.Order = index.Order{By: index.ByDistance, Position: q.sortBy.distance, Descending: q.descending}
	default:
		r.Order = index.Order{By: index.ByColumn, Position: q.sortBy.field.Number, Descending: q.descending}
	}
}

// needsDocument reports whether the index lacks the values of a sort key.
func (p *property) needsDocument() bool { return p.field != nil && !index.HasColumn(p.field) }
