// Package kubernetes tests the Helm chart, the Kubernetes manifests and the Compose file. It needs
// root, and is behind the build tag kubernetes. The script run starts it in network and mount
// namespaces of its own, which have no route to another machine:
//
//	test/suites/kubernetes/run                        # TestKubernetesRestarts and TestKubernetesScaling
//	test/suites/kubernetes/run -skip TestKubernetes   # the other tests
//
// The first two run a real control plane, and the kubelet in a virtual machine, because the kubelet
// changes sysctls and cgroups. TestProcesses follows the same scenario (scenario_test.go) with
// plain processes that get their settings and Services from the rendered chart, which is much
// faster. All log the events during a long write stall (timeline_test.go). To boot Kubernetes only
// once for many runs:
//
//	TEST_CLUSTER=/tmp/cluster test/suites/kubernetes/run -run TestHold -timeout 0 &
//	TEST_CLUSTER=/tmp/cluster test/suites/kubernetes/run
//
// TEST_PACKAGES names the output of `make packages`, to use instead of a new build.
package kubernetes
