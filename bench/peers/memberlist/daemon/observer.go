// Translates memberlist's changes of state into henged's events.
//
// memberlist notifies its application of joins and deaths, but not of suspicions, so those are read
// from its private member table. Its lock, nodeLock, is held during every callback.

package main

import (
	"crypto/sha256"
	"encoding/binary"
	"log"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/armon/go-metrics"
	"github.com/hashicorp/memberlist"
)

type event struct {
	Event  string `json:"event"`
	Name   string `json:"name"`
	TimeMs int64  `json:"time_ms"`
	Ring   uint64 `json:"ring_fingerprint"`
}

type observer struct {
	metrics.BlackholeSink
	list     atomic.Pointer[memberlist.Memberlist]
	queue    chan event
	reported map[string]uint64 // each member's last suspected incarnation; under nodeLock
	ring     uint64            // the XOR of the hashes of the members' names; under nodeLock
}

func newObserver() *observer {
	o := &observer{queue: make(chan event, 1<<14), reported: map[string]uint64{}}
	config := metrics.DefaultConfig("")
	config.EnableRuntimeMetrics = false
	must(metrics.NewGlobal(config, o))
	return o
}

func (o *observer) emit(kind string, name string) {
	select {
	case o.queue <- event{kind, name, time.Now().UnixMilli(), o.ring}:
	default:
		log.Fatal("the event queue has overflowed")
	}
}

func (o *observer) toggleInRing(name string) {
	hash := sha256.Sum256([]byte(name))
	o.ring ^= binary.LittleEndian.Uint64(hash[:])
	o.emit("topology-changed", "")
}

func (o *observer) NotifyJoin(member *memberlist.Node) {
	o.emit("member-joined", member.Name)
	o.toggleInRing(member.Name)
}

func (o *observer) NotifyLeave(member *memberlist.Node) {
	o.emit("member-failed", member.Name)
	o.toggleInRing(member.Name)
}

func (o *observer) NotifyUpdate(*memberlist.Node) {}

func (o *observer) field(name string) reflect.Value {
	return reflect.ValueOf(o.list.Load()).Elem().FieldByName(name)
}

func (o *observer) reportIfSuspected(name string) {
	key := reflect.ValueOf(name)
	if !o.field("nodeTimers").MapIndex(key).IsValid() {
		return
	}
	incarnation := o.field("nodeMap").MapIndex(key).Elem().FieldByName("Incarnation").Uint()
	if o.reported[name] != incarnation {
		o.reported[name] = incarnation
		o.emit("member-suspected", name)
	}
}

// IncrCounterWithLabels learns that some member is about to be suspected, and finds out which one
// as soon as the caller has released nodeLock.
func (o *observer) IncrCounterWithLabels(key []string, _ float32, _ []metrics.Label) {
	if key[len(key)-1] != "suspect" || o.list.Load() == nil {
		return
	}
	go func() {
		lock := (*sync.RWMutex)(o.field("nodeLock").Addr().UnsafePointer())
		lock.Lock()
		defer lock.Unlock()
		for _, name := range o.field("nodeTimers").MapKeys() {
			o.reportIfSuspected(name.String())
		}
	}()
}

// NotifyAlive precedes every refutation, so even the shortest suspicion is reported.
func (o *observer) NotifyAlive(member *memberlist.Node) error {
	if o.list.Load() != nil {
		o.reportIfSuspected(member.Name)
	}
	return nil
}
