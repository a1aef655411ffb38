package target

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strconv"
)

// Started is a group of servers that run as children of this process.
type Started struct {
	*Group
	// Replicas is the number of replicas that each primary has.
	Replicas int

	programs []*program
}

// Stop stops the processes and removes their directories.
func (s *Started) Stop() error {
	if s.Group != nil {
		s.Close()
	}
	return stopAll(s.programs)
}

// attach waits until the servers respond, and attaches to them.
func (s *Started) attach(ctx context.Context, name string) error {
	var endpoints []Endpoint
	for _, p := range s.programs {
		if err := p.waitForPing(ctx); err != nil {
			return err
		}
		endpoints = append(endpoints, p.Endpoint)
	}
	var err error
	s.Group, err = AttachGroup(ctx, name, endpoints, 0)
	return err
}

// StartPeer starts binary, which must accept the options of redis-server, and attaches to it. The server runs without
// persistence, on a free loopback port and in its own temporary directory. It loads the given modules.
func StartPeer(ctx context.Context, name, binary string, maxClients int, t *TLS, modules ...string) (*Started, error) {
	path, err := findRedis(binary)
	if err != nil {
		return nil, err
	}
	s := &Started{}
	if err := s.startRedis(path, 1, maxClients, false, t, modules...); err != nil {
		return nil, err
	}
	if err := s.attach(ctx, name); err != nil {
		return nil, errors.Join(err, s.Stop())
	}
	return s, nil
}

// StartReplicatedPeer is like StartPeer, but also starts the given number of replicas and waits until they are in sync.
// Only the primary receives load, but all processes are measured.
func StartReplicatedPeer(ctx context.Context, name, binary string, replicas, maxClients int, t *TLS) (*Started, error) {
	path, err := findRedis(binary)
	if err != nil {
		return nil, err
	}
	s := &Started{Replicas: replicas}
	if err := s.startRedis(path, 1+replicas, maxClients, false, t); err != nil {
		return nil, err
	}
	if err := s.followFirst(ctx, name); err != nil {
		return nil, errors.Join(err, s.Stop())
	}
	return s, nil
}

// followFirst makes all other processes replicas of the first, and attaches to them.
func (s *Started) followFirst(ctx context.Context, name string) error {
	command := []string{"CONFIG", "SET", "repl-diskless-sync-delay", "0"}
	for _, p := range s.programs {
		if err := p.waitForPing(ctx); err != nil {
			return err
		}
		if err := p.runCommands(ctx, [][]string{command}); err != nil {
			return err
		}
		command = []string{"REPLICAOF", "127.0.0.1", s.programs[0].replicationPort}
	}
	if err := s.attach(ctx, name); err != nil {
		return err
	}
	s.Endpoints = s.Endpoints[:1]
	return s.WaitForReplicas(ctx)
}

func findRedis(binary string) (string, error) {
	path, err := exec.LookPath(binary)
	if err != nil {
		return "", fmt.Errorf("--peer needs %s; check the path, "+
			"install redis-server (apt-get install redis-server) or omit --peer (%w)", binary, err)
	}
	return path, nil
}

// startRedis starts n Redis servers. Cluster nodes also get a cluster bus port.
func (s *Started) startRedis(path string, n, maxClients int, cluster bool, t *TLS, modules ...string) error {
	ports, err := freePorts(3 * n)
	if err != nil {
		return err
	}
	for i := range n {
		port, bus, spare := ports[3*i], ports[3*i+1], ports[3*i+2]
		dir, err := makeTempDir()
		if err != nil {
			return errors.Join(err, stopAll(s.programs))
		}
		args := []string{"--port", port, "--bind", "127.0.0.1", "--dir", dir,
			"--save", "", "--appendonly", "no", "--daemonize", "no", "--maxclients", strconv.Itoa(maxClients)}
		if cluster {
			args = append(args, "--cluster-enabled", "yes", "--cluster-port", bus, "--repl-diskless-sync-delay", "0")
		}
		for _, module := range modules {
			args = append(args, "--loadmodule", module)
		}
		tlsArgs, replicationPort := t.redisArgs(port, spare)
		p, err := start("peer", t.endpoint(port), dir, path, append(args, tlsArgs...)...)
		if err != nil {
			return errors.Join(err, stopAll(s.programs))
		}
		p.replicationPort, p.busPort = replicationPort, bus
		s.programs = append(s.programs, p)
	}
	return nil
}
