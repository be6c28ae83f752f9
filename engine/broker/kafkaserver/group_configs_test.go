package kafkaserver

import (
	"testing"

	"cairn/engine/broker/controller"
	"cairn/engine/kafka/catalog"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A group's settings are described with their defaults, and listed where it has some.
func TestGroupConfigs(t *testing.T) {
	_, c := adminRig(t, func(_ *Deps, cat *catalog.Catalog) {
		cat.Apply(catalog.Batch{Zxid: 2, Changes: []catalog.Change{{Kind: catalog.Created, Path: catalog.GroupConfigPath("a/b"),
			Data: catalog.EncodeConfig(map[string]string{"consumer.session.timeout.ms": "50000"})}}})
	})
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceType(controller.GroupResource), ResourceName: "a/b", ConfigNames: []string{"consumer.session.timeout.ms"}},
		{ResourceType: kmsg.ConfigResourceType(controller.GroupResource), ResourceName: "other"},
		{ResourceType: kmsg.ConfigResourceType(controller.GroupResource)},
	}
	got := query(c, 4, req, kmsg.NewPtrDescribeConfigsResponse()).Resources
	if one := got[0].Configs; len(one) != 1 || *one[0].Value != "50000" || one[0].Source != 8 || one[0].IsDefault {
		t.Errorf("%+v", one)
	}
	if len(got[1].Configs) != 20 || got[1].ErrorCode != 0 {
		t.Errorf("%d settings, code %d", len(got[1].Configs), got[1].ErrorCode)
	}
	if got[2].ErrorCode != kerr.InvalidRequest.Code {
		t.Errorf("without a name: code %d", got[2].ErrorCode)
	}
	list := kmsg.NewPtrListConfigResourcesRequest()
	list.ResourceTypes = []int8{int8(controller.GroupResource)}
	if l := query(c, 1, list, kmsg.NewPtrListConfigResourcesResponse()).ConfigResources; len(l) != 1 || l[0].Name != "a/b" {
		t.Errorf("%+v", l)
	}
}
