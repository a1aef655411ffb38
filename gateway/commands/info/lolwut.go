package info

import (
	"math/rand/v2"
	"strings"

	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/node/version"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

var lolwutSpec = command.Spec{
	Name:    "lolwut",
	Number:  395,
	Group:   command.GroupServer,
	Since:   "5.0.0",
	Summary: "Draws a generated picture and prints the version",
	Arity:   -1,
	Flags:   command.ReadOnly | command.Fast,
	Route:   command.RouteLocal,
	Args: []command.Arg{
		{Name: "version", Type: command.ArgInteger, Token: "VERSION", Optional: true},
	},
}

// pictureWidth and pictureHeight are the dimensions of the picture, in characters.
const pictureWidth, pictureHeight = 66, 16

// lolwut draws the Rule 30 cellular automaton, in which each cell's next state depends on the cell and its two
// neighbours.
func lolwut(_ *session.Session, r *session.LocalCall) {
	if len(r.Args) > 2 && handler.ArgIs(r, 1, "version") {
		if _, ok := handler.IntArg(r, 2, reply.ErrNotInteger); !ok {
			return
		}
	}
	var cells, next [pictureWidth]uint8
	cells[rand.IntN(pictureWidth)] = 1
	var text strings.Builder
	for range pictureHeight {
		for i := range cells {
			text.WriteByte(" *"[cells[i]])
			left, right := cells[(i+pictureWidth-1)%pictureWidth], cells[(i+1)%pictureWidth]
			next[i] = left ^ (cells[i] | right)
		}
		text.WriteByte('\n')
		cells = next
	}
	text.WriteString("\nStephen Wolfram - Rule 30, 1983. Troupe ver. " + version.Number +
		", compatible with Redis ver. " + version.Redis + "\n")
	r.Out.Verbatim("txt", []byte(text.String()))
}
