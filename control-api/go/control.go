package belvedere

import (
	"net/url"
	"testing"
)

// Control injects faults for one test. An error fails the test, so call its methods from the test's goroutine.
type Control struct {
	t       testing.TB
	cluster *Cluster
	broken  healRequest
}

type healRequest struct {
	Faults []int    `json:"faults,omitempty"`
	Nodes  []string `json:"nodes,omitempty"`
}

// For returns a Control whose faults are undone when the test ends.
func (c *Cluster) For(t testing.TB) *Control {
	control := &Control{t: t, cluster: c}
	t.Cleanup(control.Heal)
	return control
}

// Fault injects a fault and returns its id. Pass the arguments of `belvedere fault` as one line, or separately.
func (c *Control) Fault(command ...string) int {
	c.t.Helper()
	body := map[string]any{"command": command}
	if len(command) == 1 {
		body["command"] = command[0]
	}
	var fault struct{ ID int }
	c.post("/faults", body, &fault)
	c.broken.Faults = append(c.broken.Faults, fault.ID)
	return fault.ID
}

// Node performs an action such as "kill", "pause" or "restart" on a node such as "node2".
func (c *Control) Node(name, action string) {
	c.t.Helper()
	c.post("/nodes/"+url.PathEscape(name)+"/"+url.PathEscape(action), nil, nil)
	c.broken.Nodes = append(c.broken.Nodes, name)
}

// Heal ends the faults from Fault, and starts or resumes the nodes that were passed to Node.
func (c *Control) Heal() {
	c.t.Helper()
	if len(c.broken.Faults)+len(c.broken.Nodes) > 0 {
		c.post("/heal", c.broken, nil)
		c.broken = healRequest{}
	}
}

func (c *Control) post(path string, body, result any) {
	c.t.Helper()
	if err := c.cluster.Request("POST", path, body, result); err != nil {
		c.t.Fatalf("belvedere: %v", err)
	}
}
