package timeseries

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// ChunkSizeRule is the reason for refusing a chunk size.
const ChunkSizeRule = "TSDB: CHUNK_SIZE value must be a multiple of 8 in the range [48 .. 1048576]"

const (
	errLabels            reply.Error = "ERR TSDB: Couldn't parse LABELS"
	errTooManyLabels     reply.Error = "ERR TSDB: a series can have at most 10000 labels, of 1 MiB in all"
	errRetention         reply.Error = "ERR TSDB: Couldn't parse RETENTION"
	errNegativeRetention reply.Error = "TSDB: Couldn't parse RETENTION"
	errChunkSize         reply.Error = "ERR TSDB: Couldn't parse CHUNK_SIZE"
	errEncoding          reply.Error = "ERR TSDB: unknown ENCODING parameter"
	errMissingPolicy     reply.Error = "ERR TSDB: Couldn't parse DUPLICATE_POLICY"
	errUnknownPolicy     reply.Error = "ERR TSDB: Unknown DUPLICATE_POLICY"
	errIgnore            reply.Error = "ERR TSDB: Couldn't parse IGNORE"
	errNegativeIgnore    reply.Error = "ERR TSDB: IGNORE arguments cannot be negative"
)

// options holds the optional arguments of a command. As in Redis, an option is found by its first occurrence, even
// among the labels, and unknown arguments are ignored. Several clients depend on that.
type options [][]byte

// after returns the arguments after a keyword, which must be in upper case.
func (o options) after(keyword string) (rest options, found bool) {
	i := slices.IndexFunc(o, func(arg []byte) bool { return engine.IsKeyword(arg, keyword) })
	if i < 0 {
		return nil, false
	}
	return o[i+1:], true
}

// at returns argument i, or nil if there are fewer.
func (o options) at(i int) []byte {
	if i < len(o) {
		return o[i]
	}
	return nil
}

// definition is what TS.CREATE and TS.ALTER set.
type definition struct {
	settings
	labels []Label
}

func defaultDefinition(cfg *engine.TimeSeriesConfig) definition {
	return definition{settings: settings{
		retention: cfg.Retention, ignoreTime: cfg.IgnoreTime, ignoreValue: cfg.IgnoreValue,
		chunkSize: int32(cfg.ChunkSize), duplicates: duplicatePolicyNamed(cfg.DuplicatePolicy),
	}}
}

// parse applies the options of the named command to d. Of several errors, it returns the one that Redis reports.
func (d *definition) parse(name string, o options) reply.Error {
	return cmp.Or(d.parseLabels(o), d.parseRetention(o), d.parseChunkSize(o), d.parseEncoding(name, o),
		d.duplicates.parse(o, "DUPLICATE_POLICY"), d.parseIgnore(o))
}

func (d *definition) parseLabels(o options) reply.Error {
	args, found := o.after("LABELS")
	if !found {
		return ""
	}
	if len(args)/2 > maxLabels {
		return errTooManyLabels
	}
	d.labels = make([]Label, len(args)/2)
	size := labelsBytes(d.labels)
	for i := range d.labels {
		name, value := args[2*i], args[2*i+1]
		size += len(name) + len(value)
		switch {
		case size > maxLabelsBytes:
			return errTooManyLabels
		case len(name) == 0, len(value) == 0, bytes.ContainsAny(value, "(),"):
			return errLabels
		}
		d.labels[i] = Label{Name: string(name), Value: string(value)}
	}
	return ""
}

func (s *settings) parseRetention(o options) reply.Error {
	args, found := o.after("RETENTION")
	switch retention, ok := num.ParseInt(args.at(0)); {
	case !found:
	case !ok:
		return errRetention
	case retention < 0:
		return errNegativeRetention
	default:
		s.retention = retention
	}
	return ""
}

func (s *settings) parseChunkSize(o options) reply.Error {
	args, found := o.after("CHUNK_SIZE")
	switch size, ok := num.ParseInt(args.at(0)); {
	case !found:
	case !ok:
		return errChunkSize
	case size < MinChunkSize, size > MaxChunkSize, size%8 != 0:
		return "ERR " + ChunkSizeRule
	default:
		s.chunkSize = int32(size)
	}
	return ""
}

func (s *settings) parseEncoding(name string, o options) reply.Error {
	switch args, found := o.after("ENCODING"); {
	case !found: // Old clients send only the value.
		_, s.uncompressed = o.after("UNCOMPRESSED")
	case len(args) == 0:
		return reply.WrongArity(name)
	case engine.IsKeyword(args[0], "UNCOMPRESSED"):
		s.uncompressed = true
	case !engine.IsKeyword(args[0], "COMPRESSED"):
		return errEncoding
	}
	return ""
}

func (p *duplicatePolicy) parse(o options, keyword string) reply.Error {
	args, found := o.after(keyword)
	if !found {
		return ""
	}
	if len(args) == 0 {
		return errMissingPolicy
	}
	*p = duplicatePolicyNamed(string(args[0]))
	if *p == followConfig {
		return errUnknownPolicy
	}
	return ""
}

func (s *settings) parseIgnore(o options) reply.Error {
	args, found := o.after("IGNORE")
	if !found {
		return ""
	}
	time, isInt := num.ParseInt(args.at(0))
	value, isFloat := num.ParseFloat(args.at(1))
	switch {
	case !isInt, !isFloat:
		return errIgnore
	case time < 0, value < 0:
		return errNegativeIgnore
	}
	s.ignoreTime, s.ignoreValue = time, value
	return ""
}

// ChoiceArg documents an optional argument that is one of several words after a token.
func ChoiceArg(name, token string, words ...string) command.Arg {
	arg := command.Arg{Name: name, Type: command.ArgOneOf, Token: token, Optional: true}
	for _, word := range words {
		arg.Args = append(arg.Args, command.Arg{Name: word, Type: command.ArgPureToken, Token: strings.ToUpper(word)})
	}
	return arg
}

// CreationArgs documents the arguments of a command that can create a series: its key, the given ones, and the options.
func CreationArgs(leading ...command.Arg) []command.Arg {
	return alterArgs(append(leading, ChoiceArg("encoding", "ENCODING", "compressed", "uncompressed"))...)
}

// alterArgs is like CreationArgs, without the encoding.
func alterArgs(leading ...command.Arg) []command.Arg {
	return slices.Concat([]command.Arg{{Name: "key", Type: command.ArgKey}}, leading, []command.Arg{
		{Name: "retentionPeriod", Type: command.ArgInteger, Token: "RETENTION", Optional: true},
		{Name: "size", Type: command.ArgInteger, Token: "CHUNK_SIZE", Optional: true},
		ChoiceArg("policy", "DUPLICATE_POLICY", DuplicatePolicies...),
		{Name: "ignore", Type: command.ArgBlock, Token: "IGNORE", Optional: true, Args: []command.Arg{
			{Name: "ignoreMaxTimeDiff", Type: command.ArgInteger},
			{Name: "ignoreMaxValDiff", Type: command.ArgDouble},
		}},
		{Name: "labels", Type: command.ArgBlock, Token: "LABELS", Optional: true, Multiple: true, Args: []command.Arg{
			{Name: "label", Type: command.ArgString},
			{Name: "value", Type: command.ArgString},
		}},
	})
}
