package schema

import (
	"math"
	"slices"

	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/option"
	"github.com/troupedb/troupe/shard/search/shape"
)

// fields reads the remaining arguments, and then each of the further parts.
func (p *parser) fields(further [][][]byte) (err error) {
	for _, part := range append([][][]byte{p.Args[p.Pos:]}, further...) {
		p.Scanner = option.Scanner{Args: part}
		for err == nil && p.Len() > 0 {
			err = p.field()
		}
	}
	return err
}

// field reads a field and adds it to the index.
func (p *parser) field() error {
	x := p.index
	if len(x.Fields) == MaxFields {
		return option.Errorf("Schema is limited to %d fields", MaxFields)
	}
	f := Field{Number: len(x.Fields)}
	if err := p.fieldName(&f); err != nil {
		return err
	}
	if err := p.fieldType(&f); err != nil {
		return err
	}
	p.commonOptions(&f)
	switch {
	case f.NoIndex && f.IndexMissing:
		return option.Errorf("'Field cannot be defined with both `NOINDEX` and `INDEXMISSING` `%s` '", f.Name)
	case x.OnJSON && f.Type == Text && f.Path.parsed == nil: // RediSearch accepts an invalid path for other types.
		return option.Errorf("Invalid JSONPath '%s' in attribute '%s' in index '%s'", f.Path, f.Name, x.Name)
	}
	x.Fields, x.byName[f.Name] = append(x.Fields, f), f.Number
	return nil
}

func (p *parser) fieldName(f *Field) error {
	f.Name, _ = p.Text()
	f.Path = p.index.NewPath(f.Name)
	hasAlias := p.Accept("AS")
	if hasAlias && p.Len() == 0 {
		return reply.Error("AS requires an argument")
	}
	if hasAlias {
		f.Name, _ = p.Text()
	}
	if p.index.Field(f.Name) != nil {
		return option.Errorf(duplicatePrefix+"%s", f.Name)
	}
	return nil
}

// fieldType reads the type of a field, and the options that only this type has.
func (p *parser) fieldType(f *Field) error {
	if p.Len() == 0 {
		return option.Errorf("Field `%s` does not have a type", f.Name)
	}
	keyword := p.Keyword()
	switch keyword {
	case "TEXT":
		if p.textFields == MaxTextFields {
			return option.Errorf("Schema is limited to %d TEXT fields", MaxTextFields)
		}
		f.Type, f.Weight, f.TextNumber = Text, 1, p.textFields
		p.textFields++
		return p.stringOptions(f)
	case "TAG":
		f.Type = Tag
		if !p.index.OnJSON {
			f.Separator = ','
		}
		return p.stringOptions(f)
	case "NUMERIC":
		f.Type = Numeric
	case "GEO":
		f.Type = Geo
	case "VECTOR":
		f.Type = Vector
		return p.vector(&f.Vector)
	case "GEOSHAPE":
		f.Type, f.System = Shape, p.system()
	default:
		return option.Errorf("Invalid field type for field `%s`", f.Name)
	}
	return nil
}

// system reads the optional coordinate system of a Shape field.
func (p *parser) system() shape.System {
	isFlat := p.Accept("FLAT")
	if isFlat {
		return shape.Flat
	}
	p.Accept("SPHERICAL")
	return shape.Spherical
}

// stringOptions reads the options of a Text or Tag field.
func (p *parser) stringOptions(f *Field) (err error) {
	for p.Len() > 0 && err == nil {
		keyword := p.Keyword()
		switch {
		case keyword == "WITHSUFFIXTRIE":
			f.WithSuffixTrie = true
		case keyword == "INDEXEMPTY":
			f.IndexEmpty = true
		case keyword == "INDEXMISSING":
			f.IndexMissing = true
		case f.Type == Text && keyword == "NOSTEM":
			f.NoStem = true
		case f.Type == Text && keyword == "WEIGHT":
			f.Weight, err = p.Float()
			if err != nil || math.IsInf(f.Weight, 0) {
				err = option.Bad("weight", option.ErrType)
			}
		case f.Type == Text && keyword == "PHONETIC":
			f.Phonetic, err = p.phoneticMatcher()
		case f.Type == Tag && keyword == "CASESENSITIVE":
			f.CaseSensitive = true
		case f.Type == Tag && keyword == "SEPARATOR":
			f.Separator, err = p.separator()
		default:
			p.Pos--
			return nil
		}
	}
	return err
}

// phoneticMatcher reads the value of PHONETIC. As in Redis, its language has no effect.
func (p *parser) phoneticMatcher() (string, error) {
	matcher, err := p.Text()
	switch {
	case err != nil:
		return "", reply.Error("PHONETIC requires an argument")
	case !slices.Contains([]string{"dm:en", "dm:fr", "dm:pt", "dm:es"}, matcher):
		return "", reply.Error("Matcher Format: <2 chars algorithm>:<2 chars language>. Support algorithms: double " +
			"metaphone (dm). Supported languages: English (en), French (fr), Portuguese (pt) and Spanish (es)")
	}
	return matcher, nil
}

func (p *parser) separator() (byte, error) {
	arg, err := p.Bytes()
	switch {
	case err != nil:
		return 0, reply.Error("SEPARATOR requires an argument")
	case len(arg) != 1 || arg[0] == 0:
		return 0, option.Errorf("Tag separator must be a single character. Got `%s`", arg)
	}
	return arg[0], nil
}

// commonOptions reads the options that follow those of the field's type.
func (p *parser) commonOptions(f *Field) {
	f.IndexMissing = p.Accept("INDEXMISSING") || f.IndexMissing
	for p.Len() > 0 && f.Type != Vector {
		keyword := p.Keyword()
		switch keyword {
		case "SORTABLE":
			f.Sortable = true
			f.Unnormalized = p.Accept("UNF") || f.Type == Numeric || f.CaseSensitive || p.index.OnJSON
		case "NOINDEX":
			f.NoIndex = true
		default:
			p.Pos--
			return
		}
	}
}
