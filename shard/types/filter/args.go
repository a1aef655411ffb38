package filter

import (
	"strings"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

// The parts that the specs have in common.
var (
	ReadKey  = command.Key1(command.RO | command.Access)
	WriteKey = command.Key1(command.RW | command.Update)

	KeyArg        = command.Arg{Name: "key", Type: command.ArgKey}
	ItemArg       = command.Arg{Name: "item", Type: command.ArgString}
	ItemsArg      = command.Arg{Name: "item", Type: command.ArgString, Multiple: true}
	ItemsTokenArg = command.Arg{Name: "items", Type: command.ArgPureToken, Token: "ITEMS"}
	IteratorArg   = command.Arg{Name: "iterator", Type: command.ArgInteger}
	DataArg       = command.Arg{Name: "data", Type: command.ArgString}
)

// OptionArg describes an optional argument that starts with a token.
func OptionArg(token string, t command.ArgType) command.Arg {
	return command.Arg{Name: strings.ToLower(token), Type: t, Token: token, Optional: true}
}

// Option looks for an option of RESERVE and returns the arguments after it. Like RedisBloom, it accepts the keyword in
// any position, even as the key, because an import must create the same filter as its source.
func Option(c *engine.Ctx, keyword string) (rest [][]byte, found bool) {
	for i := 1; i < len(c.Args); i++ {
		if c.ArgIs(i, keyword) {
			return c.Args[i+1:], true
		}
	}
	return nil, false
}

// HasLetter reports whether byte i of arg is the given lower-case letter, in either case. RedisBloom recognizes the
// options of INSERT by one or two of their letters.
func HasLetter(arg []byte, i int, letter byte) bool {
	return i < len(arg) && arg[i]|('a'-'A') == letter
}
