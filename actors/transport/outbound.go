package transport

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/remote"
	"github.com/troupedb/troupe/actors/network"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/keepalive"
)

// outbound wraps the gRPC stream of a Proto.Actor endpoint, which is the actor that sends to one peer. It works around
// two problems. An endpoint that cannot connect sleeps for two seconds with all of the peer's messages in its mailbox,
// and an endpoint whose stream ends in certain ways stays in the endpoint table forever. Therefore:
//
//   - A failure to connect panics instead of returning, so the endpoint's supervisor stops the endpoint immediately.
//   - Each stream ends with exactly one EndpointTerminatedEvent, which this package publishes itself. The next message
//     then creates a new endpoint, and no late event from the old endpoint can stop the new one. Proto.Actor's reader
//     goroutine sees a clean end of stream, which it only logs.
type outbound struct {
	grpc.ClientStream
	transport    *Transport
	peer         *peer
	cancel       context.CancelFunc
	connectTimer *time.Timer // cancels the stream unless the peer responds in time
	connected    bool        // accessed only by the reader, one goroutine at a time
	closed       atomic.Bool // set by terminate; later events are ignored
	once         sync.Once
}

// connectFailure is the panic value of an endpoint that cannot connect.
type connectFailure struct{ error }

var (
	errUnexpectedMessage = errors.New("unexpected message from peer")
	errClosed            = errors.New("connection closed by peer")
)

func (t *Transport) dialOptions() []grpc.DialOption {
	return []grpc.DialOption{
		grpc.WithTransportCredentials(t.guard),
		grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) {
			return network.DialTimeout(ctx, t.config.Network, addr, dialTimeout)
		}),
		grpc.WithStreamInterceptor(t.openStream),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: backoff.DefaultConfig, MinConnectTimeout: connectTimeout}),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: pingInterval, Timeout: pingTimeout}),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxConnectResponse)),
		grpc.WithMaxHeaderListSize(maxHeaders),
		grpc.WithInitialWindowSize(maxConnectResponse),
		grpc.WithInitialConnWindowSize(maxConnectResponse),
		grpc.WithDisableServiceConfig(),
		grpc.WithDisableRetry(),
	}
}

// openStream intercepts the stream that an endpoint opens when it starts.
func (t *Transport) openStream(
	_ context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, streamer grpc.Streamer,
	options ...grpc.CallOption,
) (grpc.ClientStream, error) {
	p, err := t.peer(cc.Target())
	if err != nil {
		panic(connectFailure{err})
	}
	ctx, cancel := context.WithCancel(t.ctx)
	o := &outbound{transport: t, peer: p, cancel: cancel, connectTimer: time.AfterFunc(connectTimeout, cancel)}
	p.mu.Lock()
	p.stream = o
	p.mu.Unlock()
	if o.ClientStream, err = streamer(ctx, desc, cc, method, options...); err != nil {
		o.terminate(err)
		panic(connectFailure{err})
	}
	return o, nil
}

// terminate ends the stream. Only the first call has an effect.
func (o *outbound) terminate(err error) {
	o.once.Do(func() {
		o.closed.Store(true)
		o.connectTimer.Stop()
		o.cancel()
		o.transport.connectionLost(o.peer, o, err)
	})
}

// RecvMsg implements grpc.ClientStream. The endpoint reads the connect response itself, and a goroutine then keeps
// reading to detect the end of the stream.
func (o *outbound) RecvMsg(m any) error {
	err := o.ClientStream.RecvMsg(m)
	if !o.connected {
		return o.finishConnect(m, err)
	}
	if o.closed.Load() {
		return io.EOF
	}
	if err == nil {
		err = errUnexpectedMessage
		if message, ok := m.(*remote.RemoteMessage); ok && message.GetDisconnectRequest() != nil {
			err = errClosed
		}
	} else if errors.Is(err, io.EOF) {
		err = errClosed
	}
	o.terminate(err)
	return io.EOF
}

// finishConnect handles the connect response. It ignores the response's "blocked" flag, because the catalog decides
// which nodes are members.
func (o *outbound) finishConnect(m any, err error) error {
	if message, ok := m.(*remote.RemoteMessage); err == nil && (!ok || message.GetConnectResponse() == nil) {
		err = errUnexpectedMessage
	}
	if err != nil || !o.connectTimer.Stop() {
		if err == nil {
			err = context.DeadlineExceeded
		}
		o.terminate(err)
		panic(connectFailure{err})
	}
	o.connected = true
	o.peer.resetBackoff()
	return nil
}

// SendMsg implements grpc.ClientStream.
func (o *outbound) SendMsg(m any) error {
	err := o.ClientStream.SendMsg(m)
	if message, ok := m.(*remote.RemoteMessage); ok && !o.closed.Load() {
		bytes := 0
		envelopes := message.GetMessageBatch().GetEnvelopes()
		for _, e := range envelopes {
			bytes += len(e.MessageData)
		}
		if len(envelopes) > 0 {
			o.peer.release(len(envelopes), bytes)
			if err != nil {
				o.transport.dropped.Add(uint64(len(envelopes)))
			}
		} else if err != nil { // The connect request could not be sent.
			o.terminate(err)
			panic(connectFailure{err})
		}
	}
	if err != nil {
		o.terminate(err)
	}
	return err
}

// CloseSend implements grpc.ClientStream. It is called when the endpoint stops.
func (o *outbound) CloseSend() error {
	err := o.ClientStream.CloseSend()
	o.terminate(errClosed)
	return err
}
