package upstream

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard/search/option"
)

// comparedOptions lists the options of FT.CONFIG that change the outcome of queries. It lacks ON_TIMEOUT and ON_OOM,
// because the defaults of Redis always differ from the cluster's values.
var comparedOptions = strings.Fields(`DEFAULT_DIALECT DEFAULT_SCORER TIMEOUT BM25STD_TANH_FACTOR MINPREFIX MINSTEMLEN
	MIN_PHONETIC_TERM_LEN MULTI_TEXT_SLOP MAXSEARCHRESULTS MAXAGGREGATERESULTS INDEX_CURSOR_LIMIT CURSOR_MAX_IDLE`)

const hiddenSettingsWarning = "The source does not report its search-* settings, such as search-default-dialect. " +
	"Make sure that they equal the cluster's, or queries can have other results."

// searchSettings is what masters have reported about the settings in comparedOptions.
type searchSettings struct {
	values    map[string][]string // by the name that CONFIG uses
	areHidden bool
}

// addMaster reads the settings of a master. Before Redis 8.0, only FT.CONFIG has them.
func (s *searchSettings) addMaster(do func(...request) ([]client.Value, error)) error {
	var options []config.SearchOption
	var modern, legacy []request
	for _, name := range comparedOptions {
		o, _ := config.FindSearchOption([]byte(name))
		options, modern = append(options, o), append(modern, request{"CONFIG", "GET", o.Setting()})
		legacy = append(legacy, request{"FT.CONFIG", "GET", name})
	}
	replies, err := do(modern...)
	for i, v := range replies {
		s.add(options[i].Setting(), string(replyElem(v, 1).Text))
	}
	if err != nil || len(replies[0].Elems) > 0 {
		return err
	}
	legacyReplies, err := do(legacy...)
	if err != nil {
		return err
	}
	for i, v := range legacyReplies {
		value, err := options[i].Parse(&option.Scanner{Args: [][]byte{replyElem(replyElem(v, 0), 1).Text}})
		if err == nil { // An older release lacks some options.
			s.add(options[i].Setting(), value)
		}
	}
	hasNone := replies[0].Kind != client.Error && isUnknownCommand(legacyReplies[0])
	s.areHidden = s.areHidden || len(legacyReplies[0].Elems) == 0 && !hasNone
	return nil
}

func (s *searchSettings) add(name, value string) {
	if s.values == nil {
		s.values = map[string][]string{}
	}
	if value != "" && !slices.Contains(s.values[name], value) {
		s.values[name] = append(s.values[name], value)
	}
}

// warnings describes the values that differ from the cluster's.
func (s *searchSettings) warnings(local *config.Store) (warnings []string) {
	if s.areHidden {
		warnings = append(warnings, hiddenSettingsWarning)
	}
	for _, name := range slices.Sorted(maps.Keys(s.values)) {
		for _, value := range s.values[name] {
			advice := "Change the cluster's value with CONFIG SET."
			if config.Validate(name, value) != "" {
				advice = "The cluster does not support the source's value."
			}
			if own := local.Value(name); value != own {
				warnings = append(warnings, fmt.Sprintf("The source's %s is %.20q, but the cluster's is %q, so "+
					"queries can have other results. %s", name, value, own, advice))
			}
		}
	}
	return warnings
}
