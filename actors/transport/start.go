package transport

import (
	"io"
	"net"
	"reflect"
	"sync"
	"unsafe"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/remote"
	"google.golang.org/grpc"
	"google.golang.org/grpc/grpclog"
)

// silenceGRPC discards gRPC's logs, because this package reports failures itself. The logger is a global variable, so
// it may be set only once, before gRPC is used.
var silenceGRPC = sync.OnceFunc(func() {
	grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, io.Discard))
})

// startRemote starts Proto.Actor's remote server on listener. It replaces Remote.Start, which can only open a port of
// the operating system, and therefore uses unexported parts of the version in go.mod.
func startRemote(r *remote.Remote, system *actor.ActorSystem, config *remote.Config, listener net.Listener) {
	silenceGRPC()
	system.ProcessRegistry.RegisterAddressResolver(func(pid *actor.PID) (actor.Process, bool) {
		return remoteHandler(r, pid)
	})
	system.ProcessRegistry.Address = config.AdvertisedHost
	manager := newEndpointManager(r)
	*(*unsafe.Pointer)(unexportedField(r, "edpManager").UnsafePointer()) = manager
	startEndpointManager(manager)
	server := grpc.NewServer(config.ServerOptions...)
	*(**grpc.Server)(unexportedField(r, "s").UnsafePointer()) = server
	reader := unexportedField(r, "edpReader")
	*(*unsafe.Pointer)(reader.UnsafePointer()) = newEndpointReader(r)
	remote.RegisterRemotingServer(server, reader.Elem().Interface().(remote.RemotingServer))
	go func() { _ = server.Serve(listener) }()
}

// unexportedField returns a pointer to the named field of r.
func unexportedField(r *remote.Remote, field string) reflect.Value {
	f := reflect.ValueOf(r).Elem().FieldByName(field)
	return reflect.NewAt(f.Type(), f.Addr().UnsafePointer())
}

//go:linkname newEndpointManager github.com/asynkron/protoactor-go/remote.newEndpointManager
func newEndpointManager(*remote.Remote) unsafe.Pointer

//go:linkname startEndpointManager github.com/asynkron/protoactor-go/remote.(*endpointManager).start
func startEndpointManager(unsafe.Pointer)

//go:linkname newEndpointReader github.com/asynkron/protoactor-go/remote.newEndpointReader
func newEndpointReader(*remote.Remote) unsafe.Pointer

//go:linkname remoteHandler github.com/asynkron/protoactor-go/remote.(*Remote).remoteHandler
func remoteHandler(*remote.Remote, *actor.PID) (actor.Process, bool)
