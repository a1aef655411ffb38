package saga

import (
	"slices"

	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/reply"
)

// Clone returns a copy of the call with its own arguments and output buffer, for a call that outlives the current event
// loop iteration.
func (c *Call) Clone() *Call {
	clone := &Call{}
	c.CloneInto(clone, &argbuf.List{}, &reply.Writer{})
	return clone
}

// CloneInto copies the call into dst, reusing dst's Queue. It stores the copied arguments in list, and resets out to
// serve as the copy's output buffer.
func (c *Call) CloneInto(dst *Call, list *argbuf.List, out *reply.Writer) {
	queue := append(dst.Queue[:0], c.Queue...)
	for i := range queue {
		queue[i].Args = list.Clone(queue[i].Args)
	}
	*dst = *c
	dst.Args, dst.Queue, dst.Out = list.Clone(c.Args), queue, out
	dst.Watches = slices.Clone(c.Watches)
	for i := range dst.Watches {
		dst.Watches[i].Key = slices.Clone(dst.Watches[i].Key)
	}
	out.Buf, out.Proto, out.Errs = out.Buf[:0], c.Out.Proto, 0
}
