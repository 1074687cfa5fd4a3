// Forms a cluster without gossip, so that the later phases can be measured at sizes at which the
// gossip of a bootstrap needs more CPUs than there are.
//
// A memberlist node gossips every member that is new to it, also those of the seed's table. Here
// these messages are dropped from its queue, and each node fetches the seed's table a second time.
// No setting changes: afterwards the nodes are those of a cluster that has come to rest.

package main

import (
	"errors"
	"reflect"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
)

// Gossip leaves every 200 ms. The few messages that get away in between die out.
const dropEvery = 20 * time.Millisecond

// dropGossip needs a field that memberlist does not export.
func (n *node) dropGossip() {
	field := reflect.ValueOf(n.list).Elem().FieldByName("broadcasts")
	(*memberlist.TransmitLimitedQueue)(field.UnsafePointer()).Reset()
}

func (c *cluster) introduceAll(deadline time.Time) error {
	started := int64(1) // atomic
	ticker := time.NewTicker(dropEvery)
	done := make(chan struct{})
	defer ticker.Stop()
	defer close(done)
	go func() {
		for {
			select {
			case <-done:
				return
			case <-ticker.C:
				for _, n := range c.nodes[:atomic.LoadInt64(&started)] {
					n.dropGossip()
				}
			}
		}
	}()
	for index := 1; index < len(c.nodes); index++ {
		if err := c.enter(index, deadline); err != nil {
			return err
		}
		c.nodes[index].dropGossip()
		atomic.AddInt64(&started, 1)
	}
	for c.complete() < 1 {
		for _, n := range c.nodes[1:] {
			if time.Now().After(deadline) {
				return errors.New("not all were told of all within the limit")
			}
			if n.list.NumMembers() < len(c.nodes) {
				_, _ = n.list.Join([]string{c.seed}) // the next pass tries again
				n.dropGossip()
			}
		}
		time.Sleep(dropEvery)
	}
	return nil
}
