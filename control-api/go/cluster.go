// Package belvedere starts a Belvedere cluster for tests, or attaches to one, and injects faults through its control
// API.
package belvedere

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// The transport has no proxy, so that the token goes only to the cluster.
var client = &http.Client{Timeout: 5 * time.Minute, Transport: &http.Transport{DisableKeepAlives: true}}

// Cluster is a running local cluster.
type Cluster struct {
	// ContactPoints holds each node's "address:port" at the time when the cluster was opened.
	ContactPoints   []string
	LocalDataCenter string

	url, token string
	stop       func() error
}

// ControlError is an error response of the control API.
type ControlError struct {
	Status  int
	Message string `json:"error"`
}

func (e *ControlError) Error() string { return fmt.Sprintf("%s (HTTP %d)", e.Message, e.Status) }

// Open attaches to the cluster that BELVEDERE_CONTROL_URL or BELVEDERE_DATA names, or else calls Start.
func Open(startArgs ...string) (*Cluster, error) {
	if url := os.Getenv("BELVEDERE_CONTROL_URL"); url != "" {
		return Connect(url, os.Getenv("BELVEDERE_CONTROL_TOKEN"))
	}
	if directory := os.Getenv("BELVEDERE_DATA"); directory != "" {
		return Attach(directory)
	}
	return Start(startArgs...)
}

// Connect attaches to the cluster whose control server is at url.
func Connect(url, token string) (*Cluster, error) {
	c := &Cluster{url: strings.TrimRight(url, "/"), token: token}
	if err := c.Request("GET", "/cluster", nil, c); err != nil {
		return nil, err
	}
	return c, nil
}

// Attach attaches to the cluster that is running in a data directory.
func Attach(dataDirectory string) (*Cluster, error) {
	var endpoint struct{ URL, Token string }
	text, err := os.ReadFile(filepath.Join(dataDirectory, "cluster.json"))
	if err == nil {
		err = json.Unmarshal(text, &endpoint)
	}
	if err != nil {
		return nil, fmt.Errorf("no cluster is running in %s: %w", dataDirectory, err)
	}
	return Connect(endpoint.URL, endpoint.Token)
}

// Start runs a temporary cluster on free ports until Close is called. The args are options of `belvedere start`.
func Start(args ...string) (*Cluster, error) {
	program := os.Getenv("BELVEDERE_COMMAND")
	if program == "" {
		program = "belvedere"
	}
	command := exec.Command(program, append([]string{"start", "--temporary", "--json", "--empty"}, args...)...)
	command.Stderr = os.Stderr
	stdin, inErr := command.StdinPipe()
	stdout, outErr := command.StdoutPipe()
	if err := errors.Join(inErr, outErr); err != nil {
		return nil, err
	}
	if err := command.Start(); err != nil {
		return nil, fmt.Errorf("cannot run %s: put belvedere on the PATH, or set BELVEDERE_COMMAND: %w", program, err)
	}
	// The cluster stops when its standard input closes, so it does not outlive even a test that panics.
	stop := func() error { return errors.Join(stdin.Close(), command.Wait()) }
	var ready struct{ DataDirectory string }
	if err := json.NewDecoder(stdout).Decode(&ready); err != nil {
		return nil, errors.Join(errors.New("belvedere start failed: see its standard error"), stop())
	}
	c, err := Attach(ready.DataDirectory)
	if err != nil {
		return nil, errors.Join(err, stop())
	}
	c.stop = stop
	return c, nil
}

// Close stops a cluster from Start and deletes its data. An attached cluster keeps running.
func (c *Cluster) Close() error {
	stop := c.stop
	if stop == nil {
		return nil
	}
	c.stop = nil
	return stop()
}

// Request calls any route, and decodes the response into result. The path is the part after /v1; body and result may
// be nil. Heal does not undo such a request.
func (c *Cluster) Request(method, path string, body, result any) error {
	var content io.Reader
	if body != nil {
		text, err := json.Marshal(body)
		if err != nil {
			return err
		}
		content = bytes.NewReader(text)
	}
	request, err := http.NewRequest(method, c.url+"/v1"+path, content)
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+c.token)
	request.Header.Set("Content-Type", "application/json")
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		failure := &ControlError{Status: response.StatusCode}
		return errors.Join(failure, json.NewDecoder(response.Body).Decode(failure))
	}
	if result == nil {
		return nil
	}
	return json.NewDecoder(response.Body).Decode(result)
}
