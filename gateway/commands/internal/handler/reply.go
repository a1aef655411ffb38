package handler

import (
	"context"
	"errors"

	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// RejectWith returns a handler that always replies with the given error, after adding this node's address to any
// command that the error suggests.
func RejectWith(reason reply.Error) session.LocalHandler {
	return func(s *session.Session, r *session.LocalCall) { r.Out.Error(s.Server.Suggest(reason)) }
}

// MaxEchoedArgBytes is the maximum number of bytes of an invalid argument that Redis quotes in an error.
const MaxEchoedArgBytes = 128

// ErrBadSubcommand returns the error for an unknown subcommand, or for a subcommand with the wrong number of arguments.
func ErrBadSubcommand(container string, arg []byte) reply.Error {
	return reply.Error("ERR unknown subcommand or wrong number of arguments for '" +
		OneLine(arg[:min(len(arg), MaxEchoedArgBytes)]) + "'. Try " + container + " HELP.")
}

// OneLine replaces CR and LF with spaces so that client input cannot terminate an error line early.
func OneLine(arg []byte) string {
	out := append([]byte(nil), arg...)
	for i, b := range out {
		if b == '\r' || b == '\n' {
			out[i] = ' '
		}
	}
	return string(out)
}

// WriteHelp writes the reply to the HELP subcommand of a container command.
func WriteHelp(r *session.LocalCall, lines []string) { command.WriteHelp(r.Out, r.Args[0], lines) }

func WriteStrings(w *reply.Writer, texts ...string) {
	for _, text := range texts {
		w.BulkString(text)
	}
}

// ErrUnresponsive returns the error for a query to which some live nodes did not respond. names lists those nodes, and
// consequence tells the client what this means for its command.
func ErrUnresponsive(names, consequence string) reply.Error {
	return reply.Error("CLUSTERDOWN no response from " + OneLine([]byte(names)) + ": " + consequence)
}

// ClientError converts err to an error reply.
func ClientError(srv *session.Server, err error) reply.Error {
	var known reply.Error
	switch {
	case errors.As(err, &known):
		return srv.Suggest(known)
	case errors.Is(err, context.DeadlineExceeded):
		return srv.Suggest("TRYAGAIN the cluster's catalog did not respond in time and may have lost quorum: see " +
			"`troupe cluster status`. " + session.MayStillTakeEffect)
	}
	return srv.Suggest(reply.Error("ERR " + OneLine([]byte(err.Error()))))
}
