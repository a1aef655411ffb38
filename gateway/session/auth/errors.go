package auth

import "github.com/troupedb/troupe/shard/reply"

// These are the authentication errors.
const (
	ErrWrongPass       reply.Error = "WRONGPASS invalid username-password pair or user is disabled."
	ErrTooManyFailures reply.Error = "ERR too many wrong passwords from this address (auth-max-failures): try again " +
		"in a minute"
)
