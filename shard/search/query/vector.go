package query

import (
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/search/schema"
)

// vectorClause is a Vector whose options have not been checked yet.
type vectorClause struct {
	Vector
	isRange, isFiltered bool
}

// vector parses the parameter that holds the vector of a clause.
func (p *parser) vector(name token) *vectorClause {
	v := &vectorClause{}
	v.Parameter = p.expect(parameter).text
	v.Blob = p.parameter(v.Parameter)
	v.Field, _ = p.field(name, schema.Vector)
	p.vectors = append(p.vectors, v)
	if len(p.vectors) > MaxVectors {
		p.fail("ERR the query has more than %d vector clauses", MaxVectors)
	}
	return v
}

// vectorRange parses the rest of "VECTOR_RANGE radius $blob]".
func (p *parser) vectorRange(name, command token) *Node {
	radius := p.bound()
	if p.at(parameter) && !strings.EqualFold(command.text, "VECTOR_RANGE") {
		p.failAt(command, "Syntax error: expecting vector similarity range command")
	}
	v := p.vector(name)
	v.isRange, v.Radius = true, p.float(radius)
	p.expect(']')
	n := p.node(VectorRange)
	n.Field, n.Vector = v.Field, &v.Vector
	return n
}

// knn parses "[KNN k @field $blob options AS alias]" and its attributes.
func (p *parser) knn(isFiltered bool) *Vector {
	p.expect('[')
	command := p.expect(word, quoted)
	if rest, _ := skipDigits(p.token.text); p.at(number) && rest != "" {
		p.syntaxError()
	}
	count := p.operand(number)
	name := p.fieldName(fieldName)
	v := p.vector(name)
	v.isFiltered, v.K = isFiltered, p.count(count)
	if !strings.EqualFold(command.text, "KNN") {
		p.failAt(command, "Syntax error: Expecting Vector Similarity command")
	}
	p.knnOptions(v)
	if v.Alias == "" {
		v.Alias = "__" + name.text + "_score"
	}
	return &v.Vector
}

func (p *parser) count(t token) int {
	text := p.value(t)
	n, err := strconv.Atoi(text)
	if err != nil || n < 0 {
		p.reject(badNumericParameter, text, t.text)
	}
	return n
}

func (p *parser) knnOptions(v *vectorClause) {
	for p.at(word) && !p.atKeyword("AS") {
		name := p.advance().text
		v.Options = append(v.Options, Attribute{name, p.value(p.operand(word, number, quoted))})
	}
	if p.atKeyword("AS") {
		p.advance()
		v.Alias = p.value(p.operand(word, number, quoted))
	}
	p.expect(']')
	if p.at(arrow) {
		p.advance()
		p.attributes(func(name, value string) { p.setAttribute(&Node{Vector: &v.Vector}, name, value) })
	}
}

func (p *parser) setVectorAttribute(v *vectorClause, name, value string) {
	switch strings.ToUpper(name) {
	case "YIELD_DISTANCE_AS":
		if v.Alias != "" {
			p.reject("Distance field was specified twice for vector query: %s and %s", v.Alias, value)
		}
		v.Alias = value
	case "EF_RUNTIME", "EPSILON", "HYBRID_POLICY", "BATCH_SIZE", "SHARD_K_RATIO", "SEARCH_WINDOW_SIZE",
		"USE_SEARCH_HISTORY", "SEARCH_BUFFER_CAPACITY":
		v.Options = append(v.Options, Attribute{name, value})
	default:
		p.fail("Invalid attribute %s", name)
	}
}

// finishVectors checks the vector clauses of a well-formed query, and returns those that yield a distance.
func (p *parser) finishVectors() (yields []*Vector) {
	const prefix = "Error parsing vector similarity "
	for _, v := range p.vectors {
		field := &p.def.Fields[v.Field]
		if size := field.Vector.Dim * field.Vector.Element.Size(); len(v.Blob) != size {
			p.reject(prefix+"query: query vector blob size (%d) does not match index's expected size (%d).",
				len(v.Blob), size)
		}
		if v.Radius < 0 {
			p.reject(prefix+"query: negative radius (%g) given in a range query", v.Radius)
		}
		problem := v.applyOptions(field.Vector.Algorithm)
		switch {
		case problem != "":
			p.reject(prefix+"parameters: %s", problem)
		case v.Alias == "":
		case p.position(v.Alias) >= 0:
			p.reject("Property `%s` already exists in schema", v.Alias)
		case slices.ContainsFunc(yields, func(other *Vector) bool { return other.Alias == v.Alias }):
			p.reject("Property `%s` specified more than once", v.Alias)
		default:
			yields = append(yields, &v.Vector)
		}
	}
	return yields
}

// applyOptions returns the first problem with the options, or the empty string.
func (v *vectorClause) applyOptions(algorithm schema.Algorithm) (problem string) {
	given := map[string]bool{}
	for _, o := range v.Options {
		name := strings.ToUpper(o.Name)
		if given[name] {
			return "Parameter was specified twice"
		}
		given[name] = true
		problem = v.applyOption(algorithm, name, o.Value)
		if problem != "" {
			return problem
		}
	}
	switch {
	case !v.isFiltered && (given["HYBRID_POLICY"] || given["BATCH_SIZE"]):
		return "hybrid query attributes were sent for a non-hybrid query"
	case !v.isRange && given["EPSILON"]:
		return "range query attributes were sent for a non-range query"
	case v.Policy == BruteForce && given["BATCH_SIZE"]:
		return "'batch size' is irrelevant for 'ADHOC_BF' policy"
	case v.Policy == BruteForce && given["EF_RUNTIME"]:
		return "'EF_RUNTIME' is irrelevant for 'ADHOC_BF' policy"
	}
	return ""
}

var policies = map[string]Policy{"ADHOC_BF": BruteForce, "BATCHES": Batches}

// applyOption sets one option. Options that tune algorithms that Troupe does not use are only checked.
func (v *vectorClause) applyOption(algorithm schema.Algorithm, name, value string) (problem string) {
	integer, err := strconv.Atoi(value)
	float, isFloat := num.ParseFloat([]byte(value))
	valid, isVamana := err == nil && integer > 0, algorithm == schema.Vamana
	switch {
	case name == "EF_RUNTIME" && algorithm == schema.HNSW && !v.isRange, name == "SEARCH_WINDOW_SIZE" && isVamana:
		v.EF = integer
	case name == "EPSILON" && algorithm != schema.Flat:
		v.Epsilon, valid = float, isFloat && float > 0
	case name == "HYBRID_POLICY":
		v.Policy, valid = policies[strings.ToUpper(value)]
		if !valid {
			return "invalid hybrid policy was given"
		}
	case name == "BATCH_SIZE", name == "SEARCH_BUFFER_CAPACITY" && isVamana:
	case name == "USE_SEARCH_HISTORY" && isVamana:
		valid = slices.Contains([]string{"ON", "OFF", "AUTO"}, strings.ToUpper(value))
	case name == "SHARD_K_RATIO" && !v.isRange:
		valid = isFloat && float > 0 && float <= 1
	default:
		return "Invalid option"
	}
	if !valid {
		return "Invalid value was given"
	}
	return ""
}
