package upstream

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/schema"
)

// These map the names in a reply to FT.INFO to the keywords of FT.CREATE.
var (
	definitionKeywords = map[string]string{
		"key_type": "ON", "filter": "FILTER", "default_language": "LANGUAGE", "language_field": "LANGUAGE_FIELD",
		"default_score": "SCORE", "score_field": "SCORE_FIELD", "payload_field": "PAYLOAD_FIELD",
	}
	vectorKeywords = map[string]string{
		"data_type": "TYPE", "dim": "DIM", "distance_metric": "DISTANCE_METRIC", "M": "M",
		"ef_construction": "EF_CONSTRUCTION", "ef_runtime": "EF_RUNTIME", "epsilon": "EPSILON",
		"graph_max_degree": "GRAPH_MAX_DEGREE", "construction_window_size": "CONSTRUCTION_WINDOW_SIZE",
	}
)

// fieldFlags lists the options of a field that have no value, in an order that FT.CREATE accepts.
var fieldFlags = strings.Fields("NOSTEM CASESENSITIVE WITHSUFFIXTRIE INDEXEMPTY INDEXMISSING SORTABLE UNF NOINDEX")

// The search module escapes the line breaks in a simple string, but not the backslashes, so the result is ambiguous.
var (
	escapeLineBreaks   = strings.NewReplacer("\r", `\r`, "\n", `\n`).Replace
	unescapeLineBreaks = strings.NewReplacer(`\r`, "\r", `\n`, "\n").Replace
)

// checkUnambiguous fails if a part of a reply to FT.INFO may have an escaped line break. A separator is never
// ambiguous, because it has only one byte.
func checkUnambiguous(values ...client.Value) error {
	for i, v := range values {
		text, isSeparator := string(v.Text), i > firstFieldOption && string(values[i-1].Text) == "SEPARATOR"
		if v.Kind != client.Bulk && !isSeparator && unescapeLineBreaks(text) != text {
			return fmt.Errorf("FT.INFO does not show whether %#.80q has a line break or a backslash", text)
		}
		if err := checkUnambiguous(v.Elems...); err != nil {
			return err
		}
	}
	return nil
}

// firstFieldOption is the position of the first option in the description of a field.
const firstFieldOption = 6

// createArgs holds arguments of FT.CREATE.
type createArgs [][]byte

// parseIndexInfo returns the index that a reply to FT.INFO describes in RESP2. It assumes SKIPINITIALSCAN, which the
// reply does not show, so that FT.DROPINDEX cannot delete keys that the source's index lacks.
func parseIndexInfo(name string, v client.Value) (*schema.Index, error) {
	if v.Kind == client.Error {
		return nil, reply.Error(v.Text)
	}
	info := replyFields(v)
	if err := checkUnambiguous(info["index_definition"], info["attributes"]); err != nil {
		return nil, err
	}
	args := createArgs{[]byte(name), []byte("SKIPINITIALSCAN")}
	args.addOption("SCORE", []byte("0")) // The reply omits this default score, and any other overrides it.
	args.addRenamed(info["index_definition"].Elems, definitionKeywords)
	args.addList("PREFIX", replyFields(info["index_definition"])["prefixes"])
	if words, ok := info["stopwords_list"]; ok {
		args.addList("STOPWORDS", words)
	}
	for _, flag := range info["index_options"].Elems {
		args = append(args, flag.Text)
	}
	args = append(args, []byte("SCHEMA"))
	var parts [][][]byte
	for _, field := range info["attributes"].Elems {
		args.addField(field)
		parts, args = append(parts, args), nil
	}
	return schema.ParseParts(parts)
}

// addField adds a field. Its description has pairs, which begin with its identifier, name and type, and then flags.
func (a *createArgs) addField(v client.Value) {
	field := replyFields(v)
	*a = append(*a, field["identifier"].Text, []byte("AS"), field["attribute"].Text, field["type"].Text)
	if system, ok := field["coord_system"]; ok {
		*a = append(*a, system.Text)
	}
	a.addOption("WEIGHT", field["WEIGHT"].Text)
	a.addOption("SEPARATOR", []byte(unescapeLineBreaks(string(field["SEPARATOR"].Text))))
	if algorithm, ok := field["algorithm"]; ok {
		var parameters createArgs
		parameters.addRenamed(v.Elems, vectorKeywords)
		a.addOption(string(algorithm.Text), []byte(strconv.Itoa(len(parameters))))
		*a = append(*a, parameters...)
	}
	options := v.Elems[min(firstFieldOption, len(v.Elems)):]
	for _, flag := range fieldFlags {
		if slices.ContainsFunc(options, func(v client.Value) bool { return string(v.Text) == flag }) {
			*a = append(*a, []byte(flag))
		}
	}
}

// addRenamed adds those pairs whose names have a keyword.
func (a *createArgs) addRenamed(pairs []client.Value, keywords map[string]string) {
	for i := 0; i+1 < len(pairs); i += 2 {
		if keyword, ok := keywords[string(pairs[i].Text)]; ok {
			a.addOption(keyword, pairs[i+1].Text)
		}
	}
}

// addOption adds an option, unless its value is empty.
func (a *createArgs) addOption(keyword string, value []byte) {
	if len(value) > 0 {
		*a = append(*a, []byte(keyword), value)
	}
}

func (a *createArgs) addList(keyword string, list client.Value) {
	a.addOption(keyword, []byte(strconv.Itoa(len(list.Elems))))
	for _, element := range list.Elems {
		*a = append(*a, element.Text)
	}
}
