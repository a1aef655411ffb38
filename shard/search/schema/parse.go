package schema

import (
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/option"
)

var errTooLarge = option.Errorf("ERR the definition of an index is limited to %d bytes", MaxBytes)

// Parse parses the arguments of FT.CREATE that follow the command's name. The result does not refer to them. The error
// is a reply.Error.
func Parse(args [][]byte) (*Index, error) {
	if argbuf.Size(args) > MaxBytes {
		return nil, errTooLarge
	}
	return ParseParts([][][]byte{args})
}

// ParseParts is like Parse for arguments that are divided between fields, so that the name of a field cannot be taken
// for an option. The first part must include a field. ParseParts does not apply MaxBytes.
func ParseParts(parts [][][]byte) (*Index, error) {
	if len(parts) == 0 || len(parts[0]) == 0 {
		return nil, reply.WrongArity("FT.CREATE")
	}
	args := parts[0]
	x := &Index{Name: string(args[0]), Language: DefaultLanguage, Score: 1, byName: map[string]int{}}
	p := parser{Scanner: option.Scanner{Args: args[1:]}, index: x}
	if err := p.options(); err != nil {
		return nil, err
	}
	if p.Len() == 0 {
		return nil, reply.Error("Fields arguments are missing")
	}
	if err := p.fields(parts[1:]); err != nil {
		return nil, err
	}
	if err := x.bindFilter(); err != nil {
		return nil, err
	}
	return x, nil
}

type parser struct {
	option.Scanner
	index      *Index
	textFields int
}

// options reads the arguments up to and including SCHEMA.
func (p *parser) options() error {
	for p.Len() > 0 {
		keyword := p.Keyword()
		if keyword == "SCHEMA" {
			return p.index.finishOptions()
		}
		if err := p.option(keyword); err != nil {
			return err
		}
	}
	return reply.Error("No schema found")
}

func (p *parser) option(keyword string) (err error) {
	switch x := p.index; keyword {
	case "ON", "LANGUAGE", "SCORE", "LANGUAGE_FIELD", "SCORE_FIELD", "PAYLOAD_FIELD", "INDEXALL":
		if p.Len() == 0 {
			return option.Bad(keyword, option.ErrMissing)
		}
		return p.optionValue(keyword)
	case "PREFIX":
		x.Prefixes, err = p.Texts()
	case "STOPWORDS":
		x.StopWords, err = p.Texts()
	case "NOOFFSETS":
		x.NoOffsets, x.NoHighlight = true, true
	case "NOHL":
		x.NoHighlight = true
	case "NOFIELDS":
		x.NoFields = true
	case "NOFREQS":
		x.NoFrequencies = true
	case "MAXTEXTFIELDS":
		x.HasMaxTextFields = true
	case "SKIPINITIALSCAN":
		x.HasSkipInitialScan = true
	case "ASYNC", "NOSCOREIDX":
	case "FILTER":
		return p.filter()
	case "TEMPORARY":
		return option.Unsupported(keyword)
	default:
		return option.Errorf("Unknown argument `%s`", p.Last())
	}
	return option.Bad(keyword, err)
}

// optionValue reads the only value of an option.
func (p *parser) optionValue(keyword string) (err error) {
	x := p.index
	if keyword == "SCORE" {
		x.Score, err = p.Float()
		if err != nil || x.Score < 0 || x.Score > 1 {
			return reply.Error("Invalid score")
		}
		return nil
	}
	value, _ := p.Bytes()
	switch keyword {
	case "ON":
		x.OnJSON = option.Is(value, "JSON")
		if !x.OnJSON && !option.Is(value, "HASH") {
			return option.Errorf("Invalid rule type: %s", value)
		}
	case "LANGUAGE":
		x.Language, err = ParseLanguage(value)
	case "LANGUAGE_FIELD":
		x.LanguageField = &Path{text: value}
	case "SCORE_FIELD":
		x.ScoreField = &Path{text: value}
	case "PAYLOAD_FIELD":
		x.PayloadField = &Path{text: value}
	case "INDEXALL":
		if !option.Is(value, "ENABLE") && !option.Is(value, "DISABLE") {
			return reply.Error("Invalid argument for `INDEXALL`, use ENABLE/DISABLE")
		}
	}
	return err
}

// finishOptions checks the options and normalizes them. Only now is the type of the paths known.
func (x *Index) finishOptions() error {
	switch {
	case len(x.Prefixes) > MaxPrefixes:
		return option.Errorf("ERR an index is limited to %d prefixes", MaxPrefixes)
	case len(x.StopWords) > MaxStopWords:
		return option.Errorf("ERR an index is limited to %d stop words", MaxStopWords)
	case len(x.Prefixes) == 0:
		x.Prefixes = []string{""}
	}
	for i, word := range x.StopWords {
		x.StopWords[i] = strings.ToLower(word)
	}
	slices.Sort(x.StopWords)
	x.StopWords = slices.Compact(x.StopWords)
	for _, path := range []*Path{x.LanguageField, x.ScoreField, x.PayloadField} {
		if path != nil {
			*path = *x.NewPath(path.String())
		}
	}
	return nil
}
