package hotkey

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

// appStartTimeout is how long an application has to load its libraries and connect.
const appStartTimeout = time.Minute

// App returns a workload that runs a real job queue in the given number of processes, which are spread across the
// endpoints. Half of the clients are producers, each with one job in flight, and the other half are workers. A request
// lasts until a worker runs the job.
//
// Each process is started as "path HOST:PORT PREFIX N", where PREFIX is for the queue's keys and N is the number of its
// producers, and also of its workers. The program must:
//
//  1. print the line "ready" once it has connected;
//  2. enqueue a job for each line of its input, and print that line in the process that runs the job;
//  3. at the end of its input, exit with status 0 once the library reports that no job is unfinished or has failed.
//
// Its standard error is that of this process.
func App(path string, processes int) Workload {
	name := strings.ToUpper(strings.TrimSuffix(filepath.Base(path), filepath.Ext(path)))
	return Workload{name, func(s *Session) error { return (&app{Session: s, path: path}).start(processes) }}
}

type app struct {
	*Session
	jobs
	path     string
	inputs   []io.WriteCloser // one for each process
	stopping atomic.Bool      // set once the processes may exit
}

func (a *app) start(processes int) error {
	producers := max(a.options.Clients/2, 1)
	ready := make(chan struct{}, processes)
	for i := range processes {
		addr := a.options.Endpoints[i%len(a.options.Endpoints)].Addr
		if err := a.startProcess(addr, (producers+processes-1)/processes, ready); err != nil {
			return err
		}
	}
	for i := range producers {
		enqueue := func(id string) error {
			_, err := fmt.Fprintln(a.inputs[i%processes], id)
			return err
		}
		a.clients = append(a.clients, func() error { return a.produce(a.ctx, enqueue) })
	}
	a.check = a.stop
	for range processes {
		select {
		case <-ready:
		case <-a.ctx.Done():
			return context.Cause(a.ctx)
		case <-time.After(appStartTimeout):
			return fmt.Errorf("%s was not ready within %v", a.path, appStartTimeout)
		}
	}
	return nil
}

func (a *app) startProcess(addr string, concurrency int, ready chan<- struct{}) error {
	cmd := exec.CommandContext(a.ctx, a.path, addr, a.prefix, strconv.Itoa(concurrency))
	cmd.Stderr = os.Stderr
	input, errInput := cmd.StdinPipe()
	output, errOutput := cmd.StdoutPipe()
	if err := errors.Join(errInput, errOutput); err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	a.inputs = append(a.inputs, input)
	context.AfterFunc(a.ctx, func() { output.Close() }) // A child of the killed process may keep the pipe open.
	a.startWorker(func() error {
		if err := a.read(output, ready); err != nil {
			a.fail(err) // This kills the process.
		}
		if err := cmd.Wait(); err != nil {
			return fmt.Errorf("%s: %w", a.path, err)
		}
		if !a.stopping.Load() {
			return fmt.Errorf("%s exited before the end of its input", a.path)
		}
		return nil
	})
	return nil
}

// read consumes the whole output of one process.
func (a *app) read(output io.Reader, ready chan<- struct{}) error {
	lines := bufio.NewScanner(output)
	if !lines.Scan() {
		return lines.Err()
	}
	if lines.Text() != "ready" {
		return fmt.Errorf(`%s printed %.80q instead of "ready"`, a.path, lines.Text())
	}
	ready <- struct{}{}
	for lines.Scan() {
		if err := a.deliver(lines.Text()); err != nil {
			return err
		}
	}
	return lines.Err()
}

// stop makes the processes check the queue and exit.
func (a *app) stop() (err error) {
	a.stopping.Store(true)
	for _, input := range a.inputs {
		err = errors.Join(err, input.Close())
	}
	a.awaitWorkers()
	return err
}
