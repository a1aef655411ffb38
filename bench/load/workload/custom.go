package workload

import (
	"fmt"
	"strings"

	"github.com/troupedb/troupe/gateway/resp"
)

// Custom returns the workload of one command that somebody typed, with quotes as
// redis-cli takes them. KeyPlaceholder in it stands for the number of one of the
// shape's keys, which are written before as for GET: key:<number>.
func Custom(text string, shape Shape) (Workload, error) {
	parser, limits := resp.Parser{}, resp.DefaultLimits()
	args, _, err := parser.Next([]byte(strings.TrimSpace(text)+"\r\n"), &limits)
	if err != nil {
		return Workload{}, fmt.Errorf("the command %q: %w", text, err)
	}
	if len(args) == 0 {
		return Workload{}, fmt.Errorf("the command %q: give its name and arguments, such as 'LRANGE mylist 0 9'", text)
	}
	w := Workload{Name: strings.Join(strings.Fields(text), " "), Description: "a command of your own"}
	request := make([]string, len(args))
	for i, word := range args {
		request[i] = string(word)
		if _, drawn := NewKey(request[i]); drawn && i > 0 && w.Key == "" {
			w.Key = request[i]
		}
	}
	w.Request = singleCommand(request...)
	fill := Fill(shape)
	w.Prefill = &fill
	return w, nil
}
