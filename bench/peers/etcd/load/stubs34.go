//go:build !etcd35

// The stubs of etcd 3.4, as in Debian 12.
package main

import pb "go.etcd.io/etcd/etcdserver/etcdserverpb"

type (
	kvClient      = pb.KVClient
	putRequest    = pb.PutRequest
	statusRequest = pb.StatusRequest
)

var newKVClient, newMaintenanceClient = pb.NewKVClient, pb.NewMaintenanceClient
