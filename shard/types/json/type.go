package json

import (
	"strings"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/jsondoc"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/types/datatype"
)

// Kind is the kind of a JSON document. It is encoded in operations, and so must never change.
const Kind keyspace.Kind = 8

const (
	typeName = "ReJSON-RL"
	encoding = "raw" // Redis reports it for the values of all modules.
)

// Type describes JSON documents.
var Type = datatype.Descriptor{
	Name:     typeName,
	Module:   command.JSONModule,
	Commands: Commands,
	Maker: keyspace.Maker{
		Packed: jsondoc.Valid,
		Table:  func(ks *keyspace.Keyspace) keyspace.NamedObject { return newPagedDocument(ks) },
	},
	PackedEncoding: datatype.Named(encoding),
	RDB:            rdbCodec,
	RedisType:      datatype.ModuleRedisType,
	// Redis leaves a document out of its digest, which would hide any difference between two copies.
	Digest: func(d *datatype.Digest, read datatype.Reader) { d.Mix(read("json.get")) },
}

// Commands lists the commands that this package implements.
var Commands = []engine.Command{
	{Spec: &arrappendSpec, Run: handler(arrappend)},
	{Spec: &arrindexSpec, Run: handler(arrindex)},
	{Spec: &arrinsertSpec, Run: handler(arrinsert)},
	{Spec: &arrlenSpec, Run: handler(length(&arrlenQuery))},
	{Spec: &arrpopSpec, Run: handler(arrpop)},
	{Spec: &arrtrimSpec, Run: handler(arrtrim)},
	{Spec: &checkStepSpec, Run: handler(checkStep)},
	{Spec: &clearSpec, Run: handler(clearValues)},
	{Spec: &debugSpec},
	{Spec: &debugMemorySpec, Run: handler(debugMemory)},
	{Spec: &delSpec, Run: handler(del)},
	{Spec: &forgetSpec, Run: handler(del)},
	{Spec: &getSpec, Run: handler(get)},
	{Spec: &getStepSpec, Run: handler(getStep)},
	{Spec: &mergeSpec, Run: handler(merge)},
	{Spec: &numincrbySpec, Run: handler(addition.run)},
	{Spec: &nummultbySpec, Run: handler(multiplication.run)},
	{Spec: &numpowbySpec, Run: handler(exponentiation.run)},
	{Spec: &objkeysSpec, Run: handler(objkeys)},
	{Spec: &objlenSpec, Run: handler(length(&objlenQuery))},
	{Spec: &respSpec, Run: handler(resp)},
	{Spec: &setSpec, Run: handler(set)},
	{Spec: &setStepSpec, Run: handler(setStep)},
	{Spec: &strappendSpec, Run: handler(strappend)},
	{Spec: &strlenSpec, Run: handler(length(&strlenQuery))},
	{Spec: &toggleSpec, Run: handler(toggle)},
	{Spec: &typeSpec, Run: handler(typeOf)},
}

// The ACL categories of the commands that read and of those that write.
const (
	ReadCategories  = command.CatRead | command.CatJSON
	WriteCategories = command.CatWrite | command.CatJSON
)

// The complexities of the commands that have only a path, and of those that also have values.
const (
	pathComplexity  = "O(N), where N is the size of the values that the path visits"
	valueComplexity = "O(N+M), where N is the size of the values that the path visits and M is that of the new ones"
)

// The parts that the specs have in common.
var (
	readKey  = command.Key1(command.RO | command.Access)
	writeKey = command.Key1(command.RW | command.Access | command.Update)

	keyArg          = command.Arg{Name: "key", Type: command.ArgKey}
	pathArg         = command.Arg{Name: "path", Type: command.ArgString}
	optionalPathArg = command.Arg{Name: "path", Type: command.ArgString, Optional: true}
	inputFormatArg  = command.Arg{
		Name: "format", Type: command.ArgOneOf, Token: "FORMAT", Optional: true, Args: tokens("STRING", "JSON"),
	}
)

// tokens returns the alternatives of an option.
func tokens(names ...string) (args []command.Arg) {
	for _, name := range names {
		args = append(args, command.Arg{Name: strings.ToLower(name), Type: command.ArgPureToken, Token: name})
	}
	return args
}
