//go:build race

package transport

import (
	"net"
	"reflect"
	"unsafe"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/remote"
	"google.golang.org/grpc"
)

// startRemote reimplements remote.Start for builds with the race detector. It omits the line that silences gRPC's
// logger, because that line writes a global variable that all gRPC code in the process reads. The write is a harmless
// data race in tests that run several nodes.
func startRemote(r *remote.Remote, system *actor.ActorSystem, config *remote.Config) {
	listener, err := net.Listen("tcp", config.Address())
	if err != nil {
		panic(err)
	}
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
