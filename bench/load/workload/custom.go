package workload

import (
	"fmt"
	"strings"

	"github.com/troupedb/troupe/gateway/resp"
)

// Custom returns a workload for one user-supplied command, quoted as in redis-cli. KeyPlaceholder in the command stands
// for a random key number. The workload prefills the same key:<number> keys as the GET workload.
func Custom(text string, shape Shape) (Workload, error) {
	parser, limits := resp.Parser{}, resp.DefaultLimits()
	args, _, err := parser.Next([]byte(strings.TrimSpace(text)+"\r\n"), &limits)
	if err != nil {
		return Workload{}, fmt.Errorf("command %q: %w", text, err)
	}
	if len(args) == 0 {
		return Workload{}, fmt.Errorf("command %q: expected a name and arguments, such as 'LRANGE mylist 0 9'", text)
	}
	w := Workload{Name: strings.Join(strings.Fields(text), " "), Description: "a user-supplied command"}
	request := make([]string, len(args))
	for i, word := range args {
		request[i] = string(word)
		if _, hasPlaceholder := NewKey(request[i]); hasPlaceholder && i > 0 && w.Key == "" {
			w.Key = request[i]
		}
	}
	w.Request = singleCommand(request...)
	fill := Fill(shape)
	w.Prefill = &fill
	return w, nil
}
