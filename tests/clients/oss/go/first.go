package main

import (
	"errors"
	"os"
	"reflect"

	"github.com/aliyun/aliyun-oss-go-sdk/oss"
)

// aliyun-oss-go-sdk, which ossutil 1 and Terraform's provider use.
type first struct{ client *oss.Client }

var options = map[string]any{
	"ACL":                    oss.ACL,
	"ACReqMethod":            oss.ACReqMethod,
	"AllowSameActionOverLap": oss.AllowSameActionOverLap,
	"ContentType":            oss.ContentType,
	"ContinuationToken":      oss.ContinuationToken,
	"DeleteObjectsQuiet":     oss.DeleteObjectsQuiet,
	"Delimiter":              oss.Delimiter,
	"KeyMarker":              oss.KeyMarker,
	"Marker":                 oss.Marker,
	"MaxKeys":                oss.MaxKeys,
	"Meta":                   oss.Meta,
	"ObjectACL":              oss.ObjectACL,
	"ObjectStorageClass":     oss.ObjectStorageClass,
	"Origin":                 oss.Origin,
	"Prefix":                 oss.Prefix,
	"RedundancyType":         oss.RedundancyType,
	"Routines":               oss.Routines,
	"SetTagging":             oss.SetTagging,
	"StorageClass":           oss.StorageClass,
	"VersionId":              oss.VersionId,
	"VersionIdMarker":        oss.VersionIdMarker,
}

func newFirst(endpoint, region, signature string) first {
	key, secret := os.Getenv("OSS_ACCESS_KEY_ID"), os.Getenv("OSS_ACCESS_KEY_SECRET")
	client, err := oss.New(endpoint, key, secret, oss.Region(region), oss.AuthVersion(oss.AuthVersionType(signature)))
	must(err)
	return first{client}
}

func (s first) perform(c call) []reflect.Value {
	method := reflect.ValueOf(s.client).MethodByName(c.Method)
	if c.Bucket != "" {
		bucket, err := s.client.Bucket(c.Bucket)
		must(err)
		method = reflect.ValueOf(bucket).MethodByName(c.Method)
	}
	values := decode(method, c.Arguments)
	for name, arguments := range c.Options {
		option := reflect.ValueOf(options[name])
		values = append(values, option.Call(decode(option, arguments))...)
	}
	return method.Call(values)
}

func (first) describe(err error) failure {
	var refusal oss.ServiceError
	errors.As(err, &refusal)
	return failure{refusal.StatusCode, refusal.Code, err.Error()}
}
