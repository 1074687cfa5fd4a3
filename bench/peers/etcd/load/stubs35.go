//go:build etcd35

// The stubs of etcd 3.5, as in Debian 13, which has moved them.
package main

import pb "go.etcd.io/etcd/api/etcdserverpb"

type (
	kvClient      = pb.KVClient
	putRequest    = pb.PutRequest
	statusRequest = pb.StatusRequest
)

var newKVClient, newMaintenanceClient = pb.NewKVClient, pb.NewMaintenanceClient
