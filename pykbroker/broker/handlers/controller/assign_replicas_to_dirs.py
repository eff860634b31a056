"""AssignReplicasToDirs (73): a broker reports the log directory of each of its replicas (KIP-858)."""

from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.controller.directory_control import assign_replicas
from pykbroker.broker.controller.result import ControllerResult
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.request import RequestContext
from pykbroker.protocol.messages.assign_replicas_to_dirs import (
    AssignReplicasToDirsRequest,
    AssignReplicasToDirsResponse,
    AssignReplicasToDirsResponseDirectoryData,
    AssignReplicasToDirsResponsePartitionData,
    AssignReplicasToDirsResponseTopicData,
)

CLUSTER_OPERATION = "CLUSTER_ACTION"


async def handle(
    controller: Controller, ctx: RequestContext, request: AssignReplicasToDirsRequest
) -> AssignReplicasToDirsResponse:
    wanted = [
        (directory.id, topic.topic_id, partition.partition_index)
        for directory in request.directories
        for topic in directory.topics
        for partition in topic.partitions
    ]

    def decide(image: MetadataImage) -> ControllerResult[list[int]]:
        return assign_replicas(
            image, controller.config, request.broker_id, request.broker_epoch, wanted, controller.postpones
        )

    results = await controller.execute(decide)
    codes = iter(results)
    return AssignReplicasToDirsResponse(
        directories=[
            AssignReplicasToDirsResponseDirectoryData(
                id=directory.id,
                topics=[
                    AssignReplicasToDirsResponseTopicData(
                        topic.topic_id,
                        [
                            AssignReplicasToDirsResponsePartitionData(each.partition_index, next(codes))
                            for each in topic.partitions
                        ],
                    )
                    for topic in directory.topics
                ],
            )
            for directory in request.directories
        ]
    )
