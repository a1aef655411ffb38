package transport

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/asynkron/protoactor-go/remote"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/keepalive"
	grpcpeer "google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
)

// receiveMethod is the only gRPC method that is served. The other two methods of Proto.Actor's service panic.
const receiveMethod = "/remote.Remoting/Receive"

var (
	errMethod         = errors.New("unknown method")
	errConnectRequest = errors.New("expected exactly one valid connect request before any messages")
	errBatch          = errors.New("invalid message batch")
)

func (t *Transport) serverOptions() []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.Creds(t.guard),
		grpc.StreamInterceptor(t.serveStream),
		grpc.UnaryInterceptor(
			func(ctx context.Context, _ any, _ *grpc.UnaryServerInfo, _ grpc.UnaryHandler) (any, error) {
				return nil, t.refuseMethod(ctx)
			}),
		grpc.UnknownServiceHandler(func(_ any, s grpc.ServerStream) error { return t.refuseMethod(s.Context()) }),
		grpc.MaxRecvMsgSize(maxFrame),
		grpc.InitialWindowSize(receiveWindow),
		grpc.InitialConnWindowSize(receiveWindow),
		grpc.MaxConcurrentStreams(maxStreams),
		grpc.MaxHeaderListSize(maxHeaders),
		grpc.ConnectionTimeout(handshakeTimeout),
		grpc.KeepaliveParams(keepalive.ServerParameters{
			Time: pingInterval, Timeout: pingTimeout, MaxConnectionIdle: idleTimeout,
		}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{
			MinTime: pingInterval / 2, PermitWithoutStream: true,
		}),
	}
}

func (t *Transport) refuseMethod(ctx context.Context) error {
	t.refuse("method", connectionOf(ctx).RemoteAddr().String(), errMethod)
	return status.Error(codes.Unimplemented, errMethod.Error())
}

// connectionOf returns the connection that carries a stream.
func connectionOf(ctx context.Context) *admittedConn {
	p, _ := grpcpeer.FromContext(ctx)
	return p.AuthInfo.(*admittedConn) // always set by connGuard
}

// serveStream wraps Proto.Actor's stream reader, which trusts its input: an invalid index or type would otherwise crash
// the process.
func (t *Transport) serveStream(
	srv any, s grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler,
) (err error) {
	conn := connectionOf(s.Context())
	if info.FullMethod != receiveMethod {
		return t.refuseMethod(s.Context())
	}
	defer func() {
		if r := recover(); r != nil {
			t.panics.Add(1)
			t.config.Logger.Error("control message reader panicked", "from", conn.RemoteAddr(), "panic", r)
			err = status.Error(codes.Internal, "panic")
		}
	}()
	return handler(srv, &inbound{ServerStream: s, transport: t, conn: conn})
}

// inbound filters a peer's stream so that Proto.Actor sees only what a Troupe node would send: one connect request,
// followed by batches of envelopes for the control actor. Anything else ends the stream.
type inbound struct {
	grpc.ServerStream
	transport  *Transport
	conn       *admittedConn
	identified bool
}

// RecvMsg implements grpc.ServerStream.
func (in *inbound) RecvMsg(m any) error {
	t := in.transport
	if err := in.ServerStream.RecvMsg(m); err != nil {
		switch status.Code(err) {
		case codes.ResourceExhausted, codes.Internal, codes.InvalidArgument, codes.Unimplemented:
			t.refuse("frame", in.conn.RemoteAddr().String(), err)
		}
		return err
	}
	message, ok := m.(*remote.RemoteMessage)
	if !ok {
		return io.ErrUnexpectedEOF
	}
	if err := in.inspect(message); err != nil {
		t.refuse("frame", in.conn.RemoteAddr().String(), err)
		return status.Error(codes.InvalidArgument, err.Error())
	}
	return nil
}

// SendMsg implements grpc.ServerStream. It ignores errors, because the reader detects a broken connection and
// Proto.Actor would log every failed send.
func (in *inbound) SendMsg(m any) error {
	_ = in.ServerStream.SendMsg(m)
	return nil
}

// inspect rejects messages that a Troupe node would never send. If the control actor's inbox is full, it empties the
// batch instead of checking it, which drops the messages but keeps the stream open.
func (in *inbound) inspect(m *remote.RemoteMessage) error {
	if request := m.GetConnectRequest(); request != nil {
		server := request.GetServerConnection()
		if in.identified || server == nil || len(server.Address) > maxAddress || len(server.SystemId) > maxName {
			return errConnectRequest
		}
		in.identified = true
		in.conn.identified.Store(true)
		return nil
	}
	batch := m.GetMessageBatch()
	switch {
	case batch == nil:
		return errBatch
	case !in.identified:
		return errConnectRequest
	case in.transport.inbox.full():
		in.transport.dropped.Add(uint64(len(batch.Envelopes)))
		batch.Envelopes = nil
		return nil
	}
	return in.inspectBatch(batch)
}

// inspectBatch accepts only envelopes for the control actor. The sender may have used any of this node's addresses, so
// the target is rewritten to the canonical address. Proto.Actor would otherwise treat the target as remote and forward
// the envelopes.
func (in *inbound) inspectBatch(batch *remote.MessageBatch) error {
	if len(batch.Targets) != 1 || batch.Targets[0].GetId() != controlName || len(batch.Senders) != 0 ||
		len(batch.TypeNames) != 1 || batch.TypeNames[0] != troupev1.EnvelopeName {
		return errBatch
	}
	for _, e := range batch.Envelopes {
		if e.GetTypeId() != 0 || e.GetTarget() != 0 || e.GetSender() != 0 || e.GetSerializerId() != 0 ||
			e.GetMessageHeader() != nil || e.GetTargetRequestId() != 0 || e.GetSenderRequestId() != 0 {
			return errBatch
		}
		if err := troupev1.CheckEnvelope(e.MessageData); err != nil {
			return fmt.Errorf("%w: %w", errBatch, err)
		}
	}
	batch.Targets[0].Address = in.transport.addr
	batch.Targets[0].RequestId = 0
	return nil
}
