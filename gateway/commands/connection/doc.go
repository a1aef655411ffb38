// Package connection implements the commands that act on client connections: AUTH, HELLO, PING, ECHO, SELECT, RESET,
// QUIT and CLIENT.
package connection
