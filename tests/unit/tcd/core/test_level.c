/*
 * Command levels. What a level holds never changes once it was released: members of that release
 * refuse the rest, and would halt. So the schema of each released level is written down here.
 */
#include "tcd/core/codec/level.h"
#include "tests/support/base/test.h"
#include "tests/support/base/vectors.h"
#include "tests/support/cluster/core_fixture.h"

#include "proto/command.pb-c.h"

#include <stdio.h>
#include <string.h>

/* A line for each message and enum that a command or a snapshot may hold: its name, then the
 * numbers of its fields or values. */
static const char *const released[] = {
    [1] = "Command 1 2 3 4 5 10 11 12 13 14 15 16 17 18 19 20 21 22 23 30 31 32 33 40 41 42 43 "
          "44 45 46 47 48 49 50 51 52 60 61 62 63 64 65\n"
          "Rests 1 2 3 4 5 6 7 8 9 10\n"
          "PerimeterAdopted 1\n"
          "PerimeterChange 1 2 3\n"
          "ManifestExpired\n"
          "MemberJoined 1 2 3 4 5 6\n"
          "BootCounters 1 2 3\n"
          "MemberRemoved 1 2\n"
          "SessionOpenedCommand\n"
          "AuditNoteCommand 1\n"
          "UserAdded 1 2 3\n"
          "UserRole 0 1 2 3\n"
          "UserRemoved 1\n"
          "NodeCordoned 1 2\n"
          "NodeRevoked 1 2\n"
          "ReferenceChunk 1 2 3 4\n"
          "NodeRegistered 1 2 3 4 5 6 7 8 9 10\n"
          "AppraisalProgress 1 2 3 4 5\n"
          "RenewalBatch 1\n"
          "Renewal 1 2 3 4 5\n"
          "LeaseExpired\n"
          "NodeQuarantined 1 2 3\n"
          "Finding 1 2 3\n"
          "LaunchAuthorized 1 2 3 4 5 6 7 8 9 10\n"
          "VmPolicy 1 2 3 4 5 6 7 8\n"
          "AttributeRule 1 2\n"
          "LostLeaseAction 0 1 2\n"
          "QuarantineResponse 0 1 2 3\n"
          "RestartAuthorized 1 2\n"
          "KeyReissued 1 2\n"
          "Launched 1 2 3\n"
          "VmStopRequested 1\n"
          "VmStopped 1 2 3\n"
          "StopCause 0 1 2 3\n"
          "VmFenced 1\n"
          "VmDeleted 1\n"
          "VmReadopted 1 2\n"
          "GrantIssued 1\n"
          "CopyDestroyed 1\n"
          "TombstonesPurged 1\n"
          "GrantWithdrawn 1\n"
          "MigrationAuthorized 1 2 3 4 5 6\n"
          "MigrationReported 1 2 3 4\n"
          "MigrationRole 0 1 2\n"
          "MigrationDone 1\n"
          "MigrationAborted 1 2\n"
          "Resumed 1\n"
          "OwnershipReverted 1 2\n"
          "SnapshotRecord 1 2 3 4 5 6 7 8 9 10 11\n"
          "SnapshotHeader 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15\n"
          "PerimeterRecord 1 2 3 4 5\n"
          "MemberRecord 1 2 3 4 5 6 7\n"
          "UserRecord 1 2 3 4 5\n"
          "NodeRecord 1 2 3 4 5 6 7 8 9 10 11 12 20 21 22 23 24 25 26 27 28 29 30 31 32 33 34 35 "
          "36 37 38\n"
          "Attribute 1 2\n"
          "NodeStanding 0 1 2 3\n"
          "SessionRecord 1 2 3 4 5\n"
          "ResultRecord 1 2 3 4 5 6 7\n"
          "SeenRecord 1\n"
          "VmRecord 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 30 31 32 33 34 35 "
          "36 37 38 39 40\n"
          "VmState 0 1 2 3 4 5 6 7 8\n"
          "VmPlace 1 2\n"
          "SnapshotEnd 1 2\n"
          "ReferenceRecord 1 2 3 4\n"
          "ReferenceData 1\n",
    [2] = "Command 1 2 3 4 5 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24 30 31 32 33 34 40 41 "
          "42 43 44 45 46 47 48 49 50 51 52 60 61 62 63 64 65\n"
          "Rests 1 2 3 4 5 6 7 8 9 10\n"
          "PerimeterAdopted 1\n"
          "PerimeterChange 1 2 3\n"
          "ManifestExpired\n"
          "MemberJoined 1 2 3 4 5 6\n"
          "BootCounters 1 2 3\n"
          "MemberRemoved 1 2\n"
          "SessionOpenedCommand\n"
          "AuditNoteCommand 1\n"
          "UserAdded 1 2 3\n"
          "UserRole 0 1 2 3\n"
          "UserRemoved 1\n"
          "NodeCordoned 1 2\n"
          "NodeRevoked 1 2\n"
          "ReferenceChunk 1 2 3 4\n"
          "LevelRaised 1\n"
          "NodeRegistered 1 2 3 4 5 6 7 8 9 10\n"
          "AppraisalProgress 1 2 3 4 5\n"
          "RenewalBatch 1\n"
          "Renewal 1 2 3 4 5\n"
          "LeaseExpired\n"
          "NodeQuarantined 1 2 3\n"
          "Finding 1 2 3\n"
          "HostReported 1\n"
          "HostResources 1 2 3 4\n"
          "LaunchAuthorized 1 2 3 4 5 6 7 8 9 10\n"
          "VmPolicy 1 2 3 4 5 6 7 8\n"
          "AttributeRule 1 2\n"
          "LostLeaseAction 0 1 2\n"
          "QuarantineResponse 0 1 2 3\n"
          "RestartAuthorized 1 2\n"
          "KeyReissued 1 2\n"
          "Launched 1 2 3\n"
          "VmStopRequested 1\n"
          "VmStopped 1 2 3\n"
          "StopCause 0 1 2 3\n"
          "VmFenced 1\n"
          "VmDeleted 1\n"
          "VmReadopted 1 2\n"
          "GrantIssued 1\n"
          "CopyDestroyed 1\n"
          "TombstonesPurged 1\n"
          "GrantWithdrawn 1\n"
          "MigrationAuthorized 1 2 3 4 5 6\n"
          "MigrationReported 1 2 3 4\n"
          "MigrationRole 0 1 2\n"
          "MigrationDone 1\n"
          "MigrationAborted 1 2\n"
          "Resumed 1\n"
          "OwnershipReverted 1 2\n"
          "SnapshotRecord 1 2 3 4 5 6 7 8 9 10 11\n"
          "SnapshotHeader 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16\n"
          "PerimeterRecord 1 2 3 4 5\n"
          "MemberRecord 1 2 3 4 5 6 7\n"
          "UserRecord 1 2 3 4 5\n"
          "NodeRecord 1 2 3 4 5 6 7 8 9 10 11 12 20 21 22 23 24 25 26 27 28 29 30 31 32 33 34 "
          "35 36 37 38 39\n"
          "Attribute 1 2\n"
          "NodeStanding 0 1 2 3\n"
          "SessionRecord 1 2 3 4 5\n"
          "ResultRecord 1 2 3 4 5 6 7\n"
          "SeenRecord 1\n"
          "VmRecord 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 30 31 32 33 34 35 "
          "36 37 38 39 40 41\n"
          "VmState 0 1 2 3 4 5 6 7 8\n"
          "VmPlace 1 2\n"
          "SnapshotEnd 1 2\n"
          "ReferenceRecord 1 2 3 4\n"
          "ReferenceData 1\n",
    [3] = "Command 1 2 3 4 5 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24 25 30 31 32 33 34 40 41 "
          "42 43 44 45 46 47 48 49 50 51 52 53 60 61 62 63 64 65\n"
          "Rests 1 2 3 4 5 6 7 8 9 10\n"
          "PerimeterAdopted 1\n"
          "PerimeterChange 1 2 3\n"
          "ManifestExpired\n"
          "MemberJoined 1 2 3 4 5 6\n"
          "BootCounters 1 2 3\n"
          "MemberRemoved 1 2\n"
          "SessionOpenedCommand\n"
          "AuditNoteCommand 1\n"
          "UserAdded 1 2 3\n"
          "UserRole 0 1 2 3\n"
          "UserRemoved 1\n"
          "NodeCordoned 1 2\n"
          "NodeRevoked 1 2\n"
          "ReferenceChunk 1 2 3 4\n"
          "LevelRaised 1\n"
          "Recovered 1 2 3 4\n"
          "NodeRegistered 1 2 3 4 5 6 7 8 9 10 11\n"
          "AppraisalProgress 1 2 3 4 5\n"
          "RenewalBatch 1\n"
          "Renewal 1 2 3 4 5\n"
          "LeaseExpired\n"
          "NodeQuarantined 1 2 3\n"
          "Finding 1 2 3\n"
          "HostReported 1\n"
          "HostResources 1 2 3 4\n"
          "LaunchAuthorized 1 2 3 4 5 6 7 8 9 10\n"
          "VmPolicy 1 2 3 4 5 6 7 8\n"
          "AttributeRule 1 2\n"
          "LostLeaseAction 0 1 2\n"
          "QuarantineResponse 0 1 2 3\n"
          "RestartAuthorized 1 2\n"
          "KeyReissued 1 2\n"
          "Launched 1 2 3\n"
          "VmStopRequested 1\n"
          "VmStopped 1 2 3\n"
          "StopCause 0 1 2 3\n"
          "VmFenced 1\n"
          "VmDeleted 1\n"
          "VmReadopted 1 2\n"
          "GrantIssued 1\n"
          "CopyDestroyed 1\n"
          "TombstonesPurged 1\n"
          "GrantWithdrawn 1\n"
          "VmLocated 1 2 3 4\n"
          "MigrationAuthorized 1 2 3 4 5 6\n"
          "MigrationReported 1 2 3 4\n"
          "MigrationRole 0 1 2\n"
          "MigrationDone 1\n"
          "MigrationAborted 1 2\n"
          "Resumed 1\n"
          "OwnershipReverted 1 2\n"
          "SnapshotRecord 1 2 3 4 5 6 7 8 9 10 11\n"
          "SnapshotHeader 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16\n"
          "PerimeterRecord 1 2 3 4 5 6 7\n"
          "MemberRecord 1 2 3 4 5 6 7\n"
          "UserRecord 1 2 3 4 5\n"
          "NodeRecord 1 2 3 4 5 6 7 8 9 10 11 12 20 21 22 23 24 25 26 27 28 29 30 31 32 33 34 35 "
          "36 37 38 39 50\n"
          "Attribute 1 2\n"
          "NodeStanding 0 1 2 3\n"
          "SessionRecord 1 2 3 4 5\n"
          "ResultRecord 1 2 3 4 5 6 7\n"
          "SeenRecord 1\n"
          "VmRecord 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 30 31 32 33 34 35 36 "
          "37 38 39 40 41 42\n"
          "VmState 0 1 2 3 4 5 6 7 8\n"
          "VmPlace 1 2\n"
          "SnapshotEnd 1 2\n"
          "ReferenceRecord 1 2 3 4\n"
          "ReferenceData 1\n",
    [4] = "Command 1 2 3 4 5 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24 25 26 27 28 29 30 31 "
          "32 33 34 40 41 42 43 44 45 46 47 48 49 50 51 52 53 54 55 56 57 60 61 62 63 64 65 70 "
          "71 72 73 74 75 76 77 78 79 80 81 82\n"
          "Rests 1 2 3 4 5 6 7 8 9 10\n"
          "PerimeterAdopted 1\n"
          "PerimeterChange 1 2 3\n"
          "ManifestExpired\n"
          "MemberJoined 1 2 3 4 5 6\n"
          "BootCounters 1 2 3\n"
          "MemberRemoved 1 2\n"
          "SessionOpenedCommand\n"
          "AuditNoteCommand 1\n"
          "UserAdded 1 2 3\n"
          "UserRole 0 1 2 3\n"
          "UserRemoved 1\n"
          "NodeCordoned 1 2\n"
          "NodeRevoked 1 2\n"
          "ReferenceChunk 1 2 3 4\n"
          "LevelRaised 1\n"
          "Recovered 1 2 3 4\n"
          "NetworkAdded 1\n"
          "NetworkSettings 1 2 3 4 5 6 7 8\n"
          "Subnet 1 2 3 4\n"
          "NetworkRemoved 1\n"
          "QuotaChange 1\n"
          "Quota 1 2 3 4 5 6\n"
          "QuotaLimit 1 2\n"
          "NodeRegistered 1 2 3 4 5 6 7 8 9 10 11\n"
          "AppraisalProgress 1 2 3 4 5\n"
          "RenewalBatch 1\n"
          "Renewal 1 2 3 4 5\n"
          "LeaseExpired\n"
          "NodeQuarantined 1 2 3\n"
          "Finding 1 2 3\n"
          "HostReported 1\n"
          "HostResources 1 2 3 4 5 6 7 8 9 10\n"
          "LaunchAuthorized 1 2 3 4 5 6 7 8 9 10 11\n"
          "VmPolicy 1 2 3 4 5 6 7 8\n"
          "AttributeRule 1 2\n"
          "LostLeaseAction 0 1 2\n"
          "QuarantineResponse 0 1 2 3\n"
          "GuestLaunch 1 2 3\n"
          "GuestTraits 1 2 3 4 5 6\n"
          "RestartAuthorized 1 2\n"
          "KeyReissued 1 2\n"
          "Launched 1 2 3\n"
          "VmStopRequested 1 2\n"
          "VmStopped 1 2 3 4 5 6\n"
          "StopCause 0 1 2 3\n"
          "DiskState 1 2 3 4\n"
          "VmFenced 1\n"
          "VmDeleted 1\n"
          "VmReadopted 1 2\n"
          "GrantIssued 1\n"
          "CopyDestroyed 1\n"
          "TombstonesPurged 1\n"
          "GrantWithdrawn 1\n"
          "VmLocated 1 2 3 4\n"
          "VmRebootRequested 1 2\n"
          "VmRebooted 1 2\n"
          "VmAllowed 1 2\n"
          "VmResized 1 2 3\n"
          "MigrationAuthorized 1 2 3 4 5 6\n"
          "MigrationReported 1 2 3 4 5\n"
          "MigrationRole 0 1 2\n"
          "MigrationDone 1\n"
          "MigrationAborted 1 2\n"
          "Resumed 1\n"
          "OwnershipReverted 1 2\n"
          "DisksOpened 1 2\n"
          "DisksNoted 1\n"
          "DiskNote 1 2 3\n"
          "DiskAccepted 1 2\n"
          "DiskResized 1 2\n"
          "DiskErased 1\n"
          "SnapshotNamed 1 2\n"
          "SnapshotNumbered 1 2\n"
          "SnapshotTaken 1 2 3\n"
          "SnapshotFailed 1 2 3\n"
          "RestoreCancelled 1\n"
          "SnapshotRecord 1 2 3 4 5 6 7 8 9 10 11 12 13\n"
          "SnapshotHeader 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17\n"
          "PerimeterRecord 1 2 3 4 5 6 7\n"
          "MemberRecord 1 2 3 4 5 6 7\n"
          "UserRecord 1 2 3 4 5\n"
          "NodeRecord 1 2 3 4 5 6 7 8 9 10 11 12 20 21 22 23 24 25 26 27 28 29 30 31 32 33 34 "
          "35 36 37 38 39 50\n"
          "Attribute 1 2\n"
          "NodeStanding 0 1 2 3\n"
          "SessionRecord 1 2 3 4 5\n"
          "ResultRecord 1 2 3 4 5 6 7\n"
          "SeenRecord 1\n"
          "VmRecord 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 30 31 32 33 34 35 "
          "36 37 38 39 40 41 42 43 44 45\n"
          "VmState 0 1 2 3 4 5 6 7 8\n"
          "VmPlace 1 2\n"
          "GuestRecord 1 2 3 4 5 6 7 8 9 10 11\n"
          "CardRecord 1 2 3 4\n"
          "DiskRecord 1 2 3 4 5 6 7 8\n"
          "DiskLeftover 1 2\n"
          "DiskSnapshots 1 2 3 4 5 6\n"
          "DiskSnapshot 1 2 3 4 5 6 7 8\n"
          "DiskSnapshotStatus 0 1 2 3\n"
          "SnapshotEnd 1 2\n"
          "ReferenceRecord 1 2 3 4\n"
          "ReferenceData 1\n"
          "NetworkRecord 1 2 3 4 5\n",
    [5] = "Command 1 2 3 4 5 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24 25 26 27 28 29 30 31 "
          "32 33 34 40 41 42 43 44 45 46 47 48 49 50 51 52 53 54 55 56 57 60 61 62 63 64 65 70 "
          "71 72 73 74 75 76 77 78 79 80 81 82 83 84 85 86 87 88 100 101 102 103\n"
          "Rests 1 2 3 4 5 6 7 8 9 10\n"
          "PerimeterAdopted 1\n"
          "PerimeterChange 1 2 3\n"
          "ManifestExpired\n"
          "MemberJoined 1 2 3 4 5 6\n"
          "BootCounters 1 2 3\n"
          "MemberRemoved 1 2\n"
          "SessionOpenedCommand\n"
          "AuditNoteCommand 1\n"
          "UserAdded 1 2 3\n"
          "UserRole 0 1 2 3\n"
          "UserRemoved 1\n"
          "NodeCordoned 1 2\n"
          "NodeRevoked 1 2\n"
          "ReferenceChunk 1 2 3 4\n"
          "LevelRaised 1\n"
          "Recovered 1 2 3 4\n"
          "NetworkAdded 1\n"
          "NetworkSettings 1 2 3 4 5 6 7 8\n"
          "Subnet 1 2 3 4\n"
          "NetworkRemoved 1\n"
          "QuotaChange 1\n"
          "Quota 1 2 3 4 5 6\n"
          "QuotaLimit 1 2\n"
          "NodeRegistered 1 2 3 4 5 6 7 8 9 10 11 20\n"
          "AppraisalProgress 1 2 3 4 5\n"
          "RenewalBatch 1\n"
          "Renewal 1 2 3 4 5\n"
          "LeaseExpired\n"
          "NodeQuarantined 1 2 3\n"
          "Finding 1 2 3\n"
          "HostReported 1\n"
          "HostResources 1 2 3 4 5 6 7 8 9 10 11 20\n"
          "LaunchAuthorized 1 2 3 4 5 6 7 8 9 10 11\n"
          "VmPolicy 1 2 3 4 5 6 7 8 10\n"
          "AttributeRule 1 2\n"
          "LostLeaseAction 0 1 2\n"
          "QuarantineResponse 0 1 2 3\n"
          "HealthPolicy 1 2 3 4 5 6\n"
          "HealthRule 1 2 3\n"
          "GuestLaunch 1 2 3\n"
          "GuestTraits 1 2 3 4 5 6\n"
          "RestartAuthorized 1 2\n"
          "KeyReissued 1 2\n"
          "Launched 1 2 3\n"
          "VmStopRequested 1 2\n"
          "VmStopped 1 2 3 4 5 6 7 8\n"
          "StopCause 0 1 2 3\n"
          "DiskState 1 2 3 4\n"
          "SecondDiskState 1 2\n"
          "VmFenced 1\n"
          "VmDeleted 1\n"
          "VmReadopted 1 2\n"
          "GrantIssued 1\n"
          "CopyDestroyed 1\n"
          "TombstonesPurged 1\n"
          "GrantWithdrawn 1\n"
          "VmLocated 1 2 3 4\n"
          "VmRebootRequested 1 2\n"
          "VmRebooted 1 2\n"
          "VmAllowed 1 2\n"
          "VmResized 1 2 3\n"
          "MigrationAuthorized 1 2 3 4 5 6\n"
          "MigrationReported 1 2 3 4 5 6\n"
          "MigrationRole 0 1 2\n"
          "MigrationDone 1\n"
          "MigrationAborted 1 2\n"
          "Resumed 1\n"
          "OwnershipReverted 1 2\n"
          "DisksOpened 1 2 3 4 5\n"
          "DisksNoted 1\n"
          "DiskNote 1 2 3\n"
          "DiskAccepted 1 2 3\n"
          "DiskResized 1 2 3\n"
          "DiskErased 1\n"
          "SnapshotNamed 1 2 3\n"
          "SnapshotNumbered 1 2 3\n"
          "SnapshotTaken 1 2 3 4\n"
          "SnapshotFailed 1 2 3 4\n"
          "RestoreCancelled 1 2\n"
          "DiskAdded 1 2 3 4 5 6\n"
          "DiskAttached 1 2 3\n"
          "AttachFailed 1 2 3 4\n"
          "DiskDetached 1 2\n"
          "DiskRemoved 1\n"
          "SecondDiskErased 1 2\n"
          "HealthWatched 1 2 3 4\n"
          "HealthJudged 1 2 3 4 5\n"
          "HealthItem 1 2 3\n"
          "HealthResult 1 2 3 4 5 6\n"
          "KernelBaseline 1 2 3 4 5 6\n"
          "HealthResumed 1\n"
          "HealthProfiled 1 2\n"
          "AddedProfile 1 2\n"
          "SnapshotRecord 1 2 3 4 5 6 7 8 9 10 11 12 13 14\n"
          "SnapshotHeader 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17\n"
          "PerimeterRecord 1 2 3 4 5 6 7\n"
          "MemberRecord 1 2 3 4 5 6 7\n"
          "UserRecord 1 2 3 4 5\n"
          "NodeRecord 1 2 3 4 5 6 7 8 9 10 11 12 20 21 22 23 24 25 26 27 28 29 30 31 32 33 34 "
          "35 36 37 38 39 50 60 61\n"
          "Attribute 1 2\n"
          "NodeStanding 0 1 2 3\n"
          "SessionRecord 1 2 3 4 5\n"
          "ResultRecord 1 2 3 4 5 6 7\n"
          "SeenRecord 1\n"
          "VmRecord 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 30 31 32 33 34 35 "
          "36 37 38 39 40 41 42 43 44 45 50\n"
          "VmState 0 1 2 3 4 5 6 7 8\n"
          "VmPlace 1 2\n"
          "GuestRecord 1 2 3 4 5 6 7 8 9 10 11\n"
          "CardRecord 1 2 3 4\n"
          "DiskRecord 1 2 3 4 5 6 7 8\n"
          "DiskLeftover 1 2\n"
          "DiskSnapshots 1 2 3 4 5 6\n"
          "DiskSnapshot 1 2 3 4 5 6 7 8\n"
          "DiskSnapshotStatus 0 1 2 3\n"
          "HealthRecord 1 2 3 4 5 6 7 8\n"
          "HealthWatch 1 2 3 4 5 6 7 8 9 10 11\n"
          "HealthEvent 1 2 3 4 5 6\n"
          "SnapshotEnd 1 2\n"
          "ReferenceRecord 1 2 3 4\n"
          "ReferenceData 1\n"
          "NetworkRecord 1 2 3 4 5\n"
          "SecondDiskRecord 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15\n",
    [7] = "Command 1 2 3 4 5 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24 25 26 27 28 29 30 31 32 "
          "33 34 40 41 42 43 44 45 46 47 48 49 50 51 52 53 54 55 56 57 60 61 62 63 64 65 70 71 72 "
          "73 74 75 76 77 78 79 80 81 82 83 84 85 86 87 88 89 90 91 100 101 102 103 150 170 185 "
          "195 196 197\n"
          "Rests 1 2 3 4 5 6 7 8 9 10\n"
          "PerimeterAdopted 1\n"
          "PerimeterChange 1 2 3 4 15 170\n"
          "ManifestExpired\n"
          "MemberJoined 1 2 3 4 5 6\n"
          "BootCounters 1 2 3\n"
          "MemberRemoved 1 2\n"
          "SessionOpenedCommand\n"
          "AuditNoteCommand 1\n"
          "UserAdded 1 2 3\n"
          "UserRole 0 1 2 3\n"
          "UserRemoved 1\n"
          "NodeCordoned 1 2\n"
          "NodeRevoked 1 2\n"
          "ReferenceChunk 1 2 3 4\n"
          "LevelRaised 1 160\n"
          "Recovered 1 2 3 4 160\n"
          "NetworkAdded 1\n"
          "NetworkSettings 1 2 3 4 5 6 7 8\n"
          "Subnet 1 2 3 4\n"
          "NetworkRemoved 1\n"
          "QuotaChange 1\n"
          "Quota 1 2 3 4 5 6\n"
          "QuotaLimit 1 2\n"
          "NodeRegistered 1 2 3 4 5 6 7 8 9 10 11 20\n"
          "AppraisalProgress 1 2 3 4 5\n"
          "RenewalBatch 1\n"
          "Renewal 1 2 3 4 5 6\n"
          "LeaseExpired\n"
          "NodeQuarantined 1 2 3\n"
          "Finding 1 2 3\n"
          "HostReported 1\n"
          "HostResources 1 2 3 4 5 6 7 8 9 10 11 12 20 85 205\n"
          "LaunchAuthorized 1 2 3 4 5 6 7 8 9 10 11 12\n"
          "VmPolicy 1 2 3 4 5 6 7 8 10 190 195\n"
          "AttributeRule 1 2\n"
          "LostLeaseAction 0 1 2\n"
          "QuarantineResponse 0 1 2 3\n"
          "HealthPolicy 1 2 3 4 5 6 7\n"
          "HealthRule 1 2 3\n"
          "GuestLaunch 1 2 3\n"
          "GuestTraits 1 2 3 4 5 6 7 100 205\n"
          "NewDisk 1 2 3 4 5 6\n"
          "RestartAuthorized 1 2\n"
          "KeyReissued 1 2\n"
          "Launched 1 2 3\n"
          "VmStopRequested 1 2\n"
          "VmStopped 1 2 3 4 5 6 7 8 195\n"
          "StopCause 0 1 2 3\n"
          "DiskState 1 2 3 4\n"
          "SecondDiskState 1 2\n"
          "VmFenced 1\n"
          "VmDeleted 1 2\n"
          "VmReadopted 1 2\n"
          "GrantIssued 1\n"
          "CopyDestroyed 1\n"
          "TombstonesPurged 1\n"
          "GrantWithdrawn 1\n"
          "VmLocated 1 2 3 4 80\n"
          "VmHardware 1 2 3 4 185\n"
          "DiskAttachment 1 2 3 4\n"
          "VmRebootRequested 1 2\n"
          "VmRebooted 1 2\n"
          "VmAllowed 1 2\n"
          "VmResized 1 2 3\n"
          "MigrationAuthorized 1 2 3 4 5 6\n"
          "MigrationReported 1 2 3 4 5 6\n"
          "MigrationRole 0 1 2\n"
          "MigrationDone 1\n"
          "MigrationAborted 1 2\n"
          "Resumed 1\n"
          "OwnershipReverted 1 2\n"
          "DisksOpened 1 2 3 4 5\n"
          "DisksNoted 1\n"
          "DiskNote 1 2 3\n"
          "DiskAccepted 1 2 3\n"
          "DiskResized 1 2 3\n"
          "DiskErased 1\n"
          "SnapshotNamed 1 2 3\n"
          "SnapshotNumbered 1 2 3\n"
          "SnapshotTaken 1 2 3 4\n"
          "SnapshotFailed 1 2 3 4\n"
          "RestoreCancelled 1 2\n"
          "DiskAdded 1 2 3 4 5 6\n"
          "DiskAttached 1 2 3\n"
          "AttachFailed 1 2 3 4\n"
          "DiskDetached 1 2\n"
          "DiskRemoved 1 2\n"
          "SecondDiskErased 1 2\n"
          "SnapshotsRequested 1 2 3\n"
          "DiskInherited 1\n"
          "DiskFound 1 2 3 4 5 6 7 8 9 10 11 12 13 14\n"
          "LabelSnapshot 1 2 3 4 5\n"
          "HealthWatched 1 2 3 4\n"
          "HealthJudged 1 2 3 4 5\n"
          "HealthItem 1 2 3\n"
          "HealthResult 1 2 3 4 5 6\n"
          "KernelBaseline 1 2 3 4 5 6\n"
          "HealthResumed 1 120\n"
          "HealthProfiled 1 2\n"
          "AddedProfile 1 2\n"
          "BackupFetched 1 2 3\n"
          "HandedOver 1 2 3\n"
          "PolicyChanged 1 2 3 4 5 6 7 8\n"
          "VmSuspendRequested 1 2\n"
          "VmSuspendFailed 1 2\n"
          "VmMemoryFound 1 2\n"
          "SnapshotRecord 1 2 3 4 5 6 7 8 9 10 11 12 13 14\n"
          "SnapshotHeader 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 160 161 162\n"
          "PerimeterRecord 1 2 3 4 5 6 7 8 20 21 22 23 160 170 171 172 173\n"
          "MemberRecord 1 2 3 4 5 6 7\n"
          "UserRecord 1 2 3 4 5 6\n"
          "NodeRecord 1 2 3 4 5 6 7 8 9 10 11 12 20 21 22 23 24 25 26 27 28 29 30 31 32 33 34 35 "
          "36 37 38 39 50 60 61\n"
          "Attribute 1 2\n"
          "NodeStanding 0 1 2 3\n"
          "SessionRecord 1 2 3 4 5\n"
          "ResultRecord 1 2 3 4 5 6 7\n"
          "SeenRecord 1\n"
          "VmRecord 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 30 31 32 33 34 35 36 "
          "37 38 39 40 41 42 43 44 45 50 51 160 170 185 186 187 195\n"
          "VmState 0 1 2 3 4 5 6 7 8\n"
          "VmPlace 1 2\n"
          "GuestRecord 1 2 3 4 5 6 7 8 9 10 11\n"
          "CardRecord 1 2 3 4\n"
          "DiskRecord 1 2 3 4 5 6 7 8 9\n"
          "DiskLeftover 1 2\n"
          "DiskSnapshots 1 2 3 4 5 6\n"
          "DiskSnapshot 1 2 3 4 5 6 7 8\n"
          "DiskSnapshotStatus 0 1 2 3\n"
          "HealthRecord 1 2 3 4 5 6 7 8 120\n"
          "HealthWatch 1 2 3 4 5 6 7 8 9 10 11\n"
          "HealthEvent 1 2 3 4 5 6\n"
          "VmAction 1 2 3 4 5\n"
          "VmActionKind 0 1 2 3 4 5 195\n"
          "SuspensionRecord 1 2 3 4 5 6\n"
          "SnapshotEnd 1 2\n"
          "ReferenceRecord 1 2 3 4\n"
          "ReferenceData 1\n"
          "NetworkRecord 1 2 3 4 5\n"
          "SecondDiskRecord 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 80 81 82\n",
    [8] = "Command 1 2 3 4 5 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24 25 26 27 28 29 30 31 32 "
          "33 34 40 41 42 43 44 45 46 47 48 49 50 51 52 53 54 55 56 57 60 61 62 63 64 65 70 71 72 "
          "73 74 75 76 77 78 79 80 81 82 83 84 85 86 87 88 89 90 91 100 101 102 103 150 170 185 "
          "195 196 197 210 270 340 360 361 380 381 400 540 541 580 581 582 585 600 601 602 603 604 "
          "605 620\n"
          "Rests 1 2 3 4 5 6 7 8 9 10\n"
          "PerimeterAdopted 1\n"
          "PerimeterChange 1 2 3 4 15 170\n"
          "ManifestExpired\n"
          "MemberJoined 1 2 3 4 5 6\n"
          "BootCounters 1 2 3\n"
          "MemberRemoved 1 2\n"
          "SessionOpenedCommand\n"
          "AuditNoteCommand 1\n"
          "UserAdded 1 2 3\n"
          "UserRole 0 1 2 3\n"
          "UserRemoved 1\n"
          "NodeCordoned 1 2\n"
          "NodeRevoked 1 2\n"
          "ReferenceChunk 1 2 3 4\n"
          "LevelRaised 1 160\n"
          "Recovered 1 2 3 4 160 380 381 420\n"
          "LostHistory 1 2 3 4 5\n"
          "Fact 1 2 3 4 5 6 7\n"
          "NetworkAdded 1\n"
          "NetworkSettings 1 2 3 4 5 6 7 8\n"
          "Subnet 1 2 3 4\n"
          "NetworkRemoved 1\n"
          "QuotaChange 1\n"
          "Quota 1 2 3 4 5 6\n"
          "QuotaLimit 1 2\n"
          "NodeRegistered 1 2 3 4 5 6 7 8 9 10 11 20 250\n"
          "AppraisalProgress 1 2 3 4 5\n"
          "RenewalBatch 1\n"
          "Renewal 1 2 3 4 5 6\n"
          "LeaseExpired\n"
          "NodeQuarantined 1 2 3\n"
          "Finding 1 2 3\n"
          "HostReported 1 210\n"
          "HostResources 1 2 3 4 5 6 7 8 9 10 11 12 20 85 205 210 211 212 450 600\n"
          "LaunchAuthorized 1 2 3 4 5 6 7 8 9 10 11 12 440\n"
          "VmPolicy 1 2 3 4 5 6 7 8 10 190 195 470 520\n"
          "AttributeRule 1 2\n"
          "LostLeaseAction 0 1 2\n"
          "QuarantineResponse 0 1 2 3\n"
          "HealthPolicy 1 2 3 4 5 6 7\n"
          "HealthRule 1 2 3\n"
          "GuestLaunch 1 2 3\n"
          "GuestTraits 1 2 3 4 5 6 7 100 205 300\n"
          "NewDisk 1 2 3 4 5 6\n"
          "RestartAuthorized 1 2 560 561 562\n"
          "KeyReissued 1 2\n"
          "Launched 1 2 3\n"
          "VmStopRequested 1 2\n"
          "VmStopped 1 2 3 4 5 6 7 8 195\n"
          "StopCause 0 1 2 3\n"
          "DiskState 1 2 3 4\n"
          "SecondDiskState 1 2\n"
          "VmFenced 1\n"
          "VmDeleted 1 2\n"
          "VmReadopted 1 2\n"
          "GrantIssued 1\n"
          "CopyDestroyed 1\n"
          "TombstonesPurged 1\n"
          "GrantWithdrawn 1\n"
          "VmLocated 1 2 3 4 80\n"
          "VmHardware 1 2 3 4 185\n"
          "DiskAttachment 1 2 3 4\n"
          "VmRebootRequested 1 2\n"
          "VmRebooted 1 2\n"
          "VmAllowed 1 2\n"
          "VmResized 1 2 3\n"
          "MigrationAuthorized 1 2 3 4 5 6\n"
          "MigrationReported 1 2 3 4 5 6\n"
          "MigrationRole 0 1 2\n"
          "MigrationDone 1\n"
          "MigrationAborted 1 2\n"
          "Resumed 1\n"
          "OwnershipReverted 1 2\n"
          "DisksOpened 1 2 3 4 5\n"
          "DisksNoted 1\n"
          "DiskNote 1 2 3\n"
          "DiskAccepted 1 2 3\n"
          "DiskResized 1 2 3\n"
          "DiskErased 1\n"
          "SnapshotNamed 1 2 3\n"
          "SnapshotNumbered 1 2 3\n"
          "SnapshotTaken 1 2 3 4\n"
          "SnapshotFailed 1 2 3 4\n"
          "RestoreCancelled 1 2\n"
          "DiskAdded 1 2 3 4 5 6 540\n"
          "DiskAttached 1 2 3\n"
          "AttachFailed 1 2 3 4\n"
          "DiskDetached 1 2\n"
          "DiskRemoved 1 2\n"
          "SecondDiskErased 1 2\n"
          "SnapshotsRequested 1 2 3\n"
          "DiskInherited 1\n"
          "DiskFound 1 2 3 4 5 6 7 8 9 10 11 12 13 14 380 381 540\n"
          "LabelSnapshot 1 2 3 4 5\n"
          "HealthWatched 1 2 3 4\n"
          "HealthJudged 1 2 3 4 5\n"
          "HealthItem 1 2 3\n"
          "HealthResult 1 2 3 4 5 6\n"
          "KernelBaseline 1 2 3 4 5 6\n"
          "HealthResumed 1 120\n"
          "HealthProfiled 1 2\n"
          "AddedProfile 1 2\n"
          "BackupFetched 1 2 3\n"
          "HandedOver 1 2 3\n"
          "PolicyChanged 1 2 3 4 5 6 7 8 520\n"
          "VmSuspendRequested 1 2\n"
          "VmSuspendFailed 1 2\n"
          "VmMemoryFound 1 2\n"
          "VmCpuReported 1 2\n"
          "RollbackSuspected 1\n"
          "DiskLocated 1 2 3\n"
          "DiskMoveRequested 1 2\n"
          "DiskMoveEnded 1 2 3\n"
          "FactsRecalled 1\n"
          "RecoveryAcknowledged\n"
          "AuditPruned 1 2 3\n"
          "OwnersChanged 1 2 3\n"
          "KeyReplaced 1\n"
          "DetachRequested 1 2 3\n"
          "DiskReleased 1 2 3 4\n"
          "DetachFailed 1 2 3 4\n"
          "VmLabeled 1 2 3\n"
          "VmBackupScheduled 1 2 3 4\n"
          "BackupPlan 1 2 3 4 5\n"
          "VmBackupRequested 1 2\n"
          "VmBackupBegun 1\n"
          "VmBackupMade 1 2 3 4\n"
          "BackupBase 1 2 3\n"
          "VmBackupEnded 1 2 3 4\n"
          "DisksMovedToPool 1 2\n"
          "SnapshotRecord 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15\n"
          "SnapshotHeader 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 160 161 162 400 401\n"
          "PerimeterRecord 1 2 3 4 5 6 7 8 20 21 22 23 160 170 171 172 173 270 380 381 420 421\n"
          "MemberRecord 1 2 3 4 5 6 7\n"
          "UserRecord 1 2 3 4 5 6 380 381\n"
          "NodeRecord 1 2 3 4 5 6 7 8 9 10 11 12 20 21 22 23 24 25 26 27 28 29 30 31 32 33 34 35 "
          "36 37 38 39 50 60 61 210 250 380 381\n"
          "Attribute 1 2\n"
          "NodeStanding 0 1 2 3\n"
          "SessionRecord 1 2 3 4 5\n"
          "ResultRecord 1 2 3 4 5 6 7\n"
          "SeenRecord 1\n"
          "VmRecord 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 30 31 32 33 34 35 36 "
          "37 38 39 40 41 42 43 44 45 50 51 160 170 185 186 187 195 210 380 520 540 541 542 560 "
          "561 585 586 600\n"
          "VmState 0 1 2 3 4 5 6 7 8\n"
          "VmPlace 1 2\n"
          "GuestRecord 1 2 3 4 5 6 7 8 9 10 11\n"
          "CardRecord 1 2 3 4\n"
          "DiskRecord 1 2 3 4 5 6 7 8 9\n"
          "DiskLeftover 1 2\n"
          "DiskSnapshots 1 2 3 4 5 6 360 361 362\n"
          "DiskSnapshot 1 2 3 4 5 6 7 8\n"
          "DiskSnapshotStatus 0 1 2 3\n"
          "DeletedSnapshot 1\n"
          "HealthRecord 1 2 3 4 5 6 7 8 120\n"
          "HealthWatch 1 2 3 4 5 6 7 8 9 10 11\n"
          "HealthEvent 1 2 3 4 5 6\n"
          "VmAction 1 2 3 4 5\n"
          "VmActionKind 0 1 2 3 4 5 195\n"
          "SuspensionRecord 1 2 3 4 5 6 270\n"
          "VmRecall 1 2 3 4 5\n"
          "VmBackupsRecord 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17\n"
          "KeptBackup 1 2 3\n"
          "ExpiredBackup 1\n"
          "BackupAttempt 1 2 3 4 5\n"
          "SnapshotEnd 1 2\n"
          "ReferenceRecord 1 2 3 4\n"
          "ReferenceData 1\n"
          "NetworkRecord 1 2 3 4 5\n"
          "SecondDiskRecord 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 80 81 82 360 540 541 580\n"
          "CpuRecord 1\n",
};

enum { SCHEMA_SIZE = 16384 };

struct schema {
    uint32_t level;
    char text[SCHEMA_SIZE];
};

PRINTF_LIKE(2, 3) static void add(struct schema *schema, const char *format, ...)
{
    size_t length = strlen(schema->text);
    va_list arguments;
    int added;

    va_start(arguments, format);
    added = vsnprintf(schema->text + length, SCHEMA_SIZE - length, format, arguments);
    va_end(arguments);
    assert_true(added >= 0 && (size_t)added < SCHEMA_SIZE - length);
}

static bool begin(struct schema *schema, const char *name)
{
    char line[128];

    (void)snprintf(line, sizeof line, "\n%s", name);
    for (const char *at = schema->text; (at = strstr(at, line)); at++) {
        if (at[strlen(line)] == ' ' || at[strlen(line)] == '\n') {
            return false;
        }
    }
    add(schema, "%s", name);
    return true;
}

static void add_enum(struct schema *schema, const ProtobufCEnumDescriptor *descriptor)
{
    if (!begin(schema, descriptor->short_name)) {
        return;
    }
    for (unsigned i = 0; i < descriptor->n_values; i++) {
        uint32_t value = (uint32_t)descriptor->values[i].value;

        if (level_of(descriptor, value) <= schema->level) {
            add(schema, " %u", value);
        }
    }
    add(schema, "\n");
}

static void add_message(struct schema *schema, const ProtobufCMessageDescriptor *descriptor)
{
    if (!begin(schema, descriptor->short_name)) {
        return;
    }
    for (unsigned i = 0; i < descriptor->n_fields; i++) {
        if (level_of(descriptor, descriptor->fields[i].id) <= schema->level) {
            add(schema, " %u", descriptor->fields[i].id);
        }
    }
    add(schema, "\n");
    for (unsigned i = 0; i < descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &descriptor->fields[i];

        if (level_of(descriptor, field->id) > schema->level) {
            continue;
        }
        if (field->type == PROTOBUF_C_TYPE_MESSAGE) {
            add_message(schema, field->descriptor);
        } else if (field->type == PROTOBUF_C_TYPE_ENUM) {
            add_enum(schema, field->descriptor);
        }
    }
}

/* Shows the first line that differs. */
static void assert_same(const char *schema, const char *expected)
{
    while (*schema || *expected) {
        size_t length = strcspn(schema, "\n"), expected_length = strcspn(expected, "\n");

        if (length != expected_length || memcmp(schema, expected, length) != 0) {
            fail_msg("\"%.*s\", released as \"%.*s\": name the level of what is new in "
                     "tcd/core/codec/level.c",
                     (int)length, schema, (int)expected_length, expected);
        }
        schema += length + (schema[length] == '\n');
        expected += length + (expected[length] == '\n');
    }
}

/* Whoever adds a field, a kind of command or a value of an enum names its level in
 * tcd/core/codec/level.c: without it, it would belong to a level that older members know otherwise.
 */
TEST(a_released_level_never_changes)
{
    for (uint32_t level = LEVEL_FIRST; level < ARRAY_SIZE(released); level++) {
        struct schema schema = {.level = level, .text = "\n"};

        add_message(&schema, &tccp__log__command__descriptor);
        add_message(&schema, &tccp__log__snapshot_record__descriptor);
        /* Level 6 is not written down, but whatever was added to it would show in level 7. */
        if (released[level]) {
            assert_same(schema.text + 1, released[level]);
        }
    }
}

TEST(a_command_above_the_level_is_refused_and_may_come_again)
{
    struct fixture fixture;
    struct command command;
    struct outcome outcome;

    fixture_start(&fixture, 1);
    command = fixture_command(&fixture, COMMAND_SESSION_OPENED);
    command.actor = fixture_key_id(FIXTURE_OPERATOR);
    assert_int_equal(fixture_do(&fixture, &command), REFUSAL_NONE);
    command = fixture_command(&fixture, COMMAND_AUDIT_NOTE);
    command.actor = fixture_key_id(FIXTURE_OPERATOR);
    command.session = fixture.outcome.id;
    command.number = 1;
    command.level = LEVEL_FIRST + 1;
    assert_false(registry_has_level_of(fixture.registry, &command));
    assert_int_equal(registry_apply(fixture.registry, &command, &outcome), REFUSAL_LEVEL);
    assert_int_equal(outcome.leaf_count, 0);
    fixture_raise_level(fixture.registry);
    assert_true(registry_has_level_of(fixture.registry, &command));
    assert_int_equal(registry_apply(fixture.registry, &command, &outcome), REFUSAL_NONE);
    assert_false(outcome.repeated);
    fixture_stop(&fixture);
}

TEST(a_vm_outlasts_a_lease_by_more_than_a_day_from_level_3_on)
{
    const uint64_t day_ms = UINT64_C(24) * 3600 * 1000;
    OWN(registry) struct registry *restored = NULL;
    OWN(bytes) struct bytes snapshot = {0};
    struct fixture fixture;
    struct command command;

    fixture_start(&fixture, 1);
    command = fixture_command(&fixture, COMMAND_LEVEL_RAISED);
    command.level_raised.level = 2;
    assert_int_equal(fixture_do(&fixture, &command), REFUSAL_NONE);
    fixture_register(&fixture, 0);
    command = fixture_launch(&fixture, 1, 0);
    command.launch_authorized.policy.after_ms = day_ms + 1;
    assert_int_equal(fixture_do(&fixture, &command), REFUSAL_LEVEL);
    command.launch_authorized.policy.after_ms = day_ms;
    assert_int_equal(fixture_do(&fixture, &command), REFUSAL_NONE);
    fixture_raise_level(fixture.registry);
    command = fixture_launch(&fixture, 2, 0);
    command.launch_authorized.policy.after_ms = 7 * day_ms;
    assert_int_equal(fixture_do(&fixture, &command), REFUSAL_NONE);
    assert_ok(registry_snapshot(fixture.registry, &snapshot));
    assert_ok(registry_restore(bytes_view(&snapshot), &restored));
    fixture_stop(&fixture);
}

TEST(the_level_rises_by_one_and_never_goes_back)
{
    struct fixture fixture;
    struct command command;

    fixture_start(&fixture, 1);
    command = fixture_command(&fixture, COMMAND_LEVEL_RAISED);
    command.level_raised.level = LEVEL_FIRST;
    assert_int_equal(fixture_do(&fixture, &command), REFUSAL_STALE_VERSION);
    command.level_raised.level = LEVEL_FIRST + 1;
    assert_int_equal(fixture_do(&fixture, &command), REFUSAL_NONE);
    assert_int_equal(fixture.outcome.leaf_count, 1);
    assert_int_equal(registry_level(fixture.registry), LEVEL_FIRST + 1);
    assert_int_equal(fixture_do(&fixture, &command), REFUSAL_STALE_VERSION);
    command.level_raised.level = LEVEL_FIRST;
    assert_int_equal(fixture_do(&fixture, &command), REFUSAL_STALE_VERSION);
    assert_int_equal(registry_level(fixture.registry), LEVEL_FIRST + 1);
    fixture_stop(&fixture);
}

/* A member that does not know the level halts instead of guessing. */
TEST(a_level_of_a_later_version_is_unsupported)
{
    const struct command command = {.kind = COMMAND_LEVEL_RAISED,
                                    .level_raised = {LEVEL_LATEST + 1}};
    OWN(bytes) struct bytes bytes = {0};
    struct command *decoded;

    assert_ok(command_encode(&command, &bytes));
    assert_status(command_decode(bytes_view(&bytes), &decoded), STATUS_UNSUPPORTED);
}

/* core/level-N.log: commands, each after its size, that the last release of that level applied;
 * then a size of 0, its digest, and its snapshot after its size. */
static void assert_leads_to_the_same_state(const char *name, uint32_t level)
{
    OWN(registry) struct registry *registry = registry_new(), *restored = NULL;
    OWN(bytes) struct bytes log = vector_load(name);
    OWN(bytes) struct bytes snapshot = {0}, again = {0};
    struct reader reader;
    struct view command, expected;
    struct digest digest, own;

    reader = reader_of(bytes_view(&log));
    while ((command = reader_sized32(&reader, COMMAND_SIZE_MAX)).size > 0) {
        OWN(command) struct command *decoded = NULL;
        OWN(bytes) struct bytes encoded = {0};
        struct outcome outcome;

        assert_ok(command_decode(command, &decoded));
        assert_ok(command_encode(decoded, &encoded));
        assert_true(view_equal(bytes_view(&encoded), command));
        (void)registry_apply(registry, decoded, &outcome);
    }
    reader_copy(&reader, digest.bytes, sizeof digest.bytes);
    expected = reader_sized32(&reader, SNAPSHOT_SIZE_MAX);
    assert_true(reader_done(&reader));
    own = registry_digest(registry);
    assert_true(digest_equal(&own, &digest));
    assert_ok(registry_snapshot(registry, &snapshot));
    assert_true(view_equal(bytes_view(&snapshot), expected));
    assert_ok(registry_restore(expected, &restored));
    own = registry_digest(restored);
    assert_true(digest_equal(&own, &digest));
    assert_int_equal(registry_level(restored), level);
    assert_ok(registry_snapshot(restored, &again));
    assert_true(view_equal(bytes_view(&again), expected));
}

TEST(what_an_older_release_wrote_leads_to_the_same_state)
{
    assert_leads_to_the_same_state("core/level-1.log", LEVEL_FIRST);
    /* VMs that are fenced, lost, readopted, reverted, started anew and deleted; refusals. */
    assert_leads_to_the_same_state("core/level-1-vms.log", LEVEL_FIRST);
    /* Two runs of tests/property/test_disks_property.c. */
    assert_leads_to_the_same_state("core/level-4-local-disk.log", LEVEL_GUESTS);
    assert_leads_to_the_same_state("core/level-4-shared-disk.log", LEVEL_GUESTS);
}

TEST(a_snapshot_holds_the_level)
{
    OWN(registry) struct registry *restored = NULL;
    OWN(bytes) struct bytes snapshot = {0};
    struct fixture fixture;

    fixture_start(&fixture, 1);
    fixture_raise_level(fixture.registry);
    assert_ok(registry_snapshot(fixture.registry, &snapshot));
    assert_ok(registry_restore(bytes_view(&snapshot), &restored));
    assert_int_equal(registry_level(restored), LEVEL_LATEST);
    fixture_stop(&fixture);
}

TEST(the_end_of_an_ek_certificate_is_kept_from_level_3_on)
{
    OWN(registry) struct registry *restored = NULL;
    OWN(bytes) struct bytes snapshot = {0};
    struct fixture fixture;
    struct command command;
    size_t cursor = 0;

    fixture_start(&fixture, 1);
    command = fixture_registration(&fixture, 0);
    command.node_registered.ek_not_after_s = 1848182400;
    assert_int_equal(fixture_do(&fixture, &command), REFUSAL_LEVEL);
    fixture_raise_level(fixture.registry);
    assert_int_equal(fixture_do(&fixture, &command), REFUSAL_NONE);
    assert_ok(registry_snapshot(fixture.registry, &snapshot));
    assert_ok(registry_restore(bytes_view(&snapshot), &restored));
    assert_int_equal(registry_node_next(restored, &cursor)->registration.ek_not_after_s,
                     1848182400);
    fixture_stop(&fixture);
}

TEST(keyed_migration_needs_level_8_and_lasts_as_long_as_the_registration)
{
    OWN(registry) struct registry *restored = NULL;
    OWN(bytes) struct bytes snapshot = {0};
    struct fixture fixture;
    struct command command;
    size_t cursor = 0;

    fixture_start(&fixture, 1);
    command = fixture_registration(&fixture, 0);
    command.node_registered.capabilities = CAPABILITY_KEYED_MIGRATION;
    assert_int_equal(fixture_do(&fixture, &command), REFUSAL_LEVEL);
    fixture_raise_level(fixture.registry);
    assert_int_equal(fixture_do(&fixture, &command), REFUSAL_NONE);
    assert_ok(registry_snapshot(fixture.registry, &snapshot));
    assert_ok(registry_restore(bytes_view(&snapshot), &restored));
    assert_true(node_has(registry_node_next(restored, &cursor), CAPABILITY_KEYED_MIGRATION));

    /* The node goes back to an earlier release. */
    command = fixture_registration(&fixture, 0);
    assert_int_equal(fixture_do(&fixture, &command), REFUSAL_NONE);
    cursor = 0;
    assert_false(
        node_has(registry_node_next(fixture.registry, &cursor), CAPABILITY_KEYED_MIGRATION));
    fixture_stop(&fixture);
}

/* The number of a property is no enum of the schema, so its level is in no table. */
TEST(whatever_names_the_sixth_property_is_of_level_6)
{
    for (uint32_t property = PROPERTY_MIGRATION; property <= PROPERTY_COVERT; property++) {
        Tccp__Log__HealthRule rule = TCCP__LOG__HEALTH_RULE__INIT;
        Tccp__Log__HealthItem item = TCCP__LOG__HEALTH_ITEM__INIT;
        Tccp__Log__HealthWatch watch = TCCP__LOG__HEALTH_WATCH__INIT;
        Tccp__Log__HealthEvent event = TCCP__LOG__HEALTH_EVENT__INIT;
        Tccp__Log__HealthRecord record = TCCP__LOG__HEALTH_RECORD__INIT;
        Tccp__Log__HealthWatched watched = TCCP__LOG__HEALTH_WATCHED__INIT;
        Tccp__Log__HealthJudged judged = TCCP__LOG__HEALTH_JUDGED__INIT;
        Tccp__Log__HealthItem first = TCCP__LOG__HEALTH_ITEM__INIT;
        const ProtobufCMessage *const messages[] = {&rule.base,  &item.base,   &watch.base,
                                                    &event.base, &record.base, &watched.base,
                                                    &judged.base};

        rule.property = item.property = watch.property = event.property = record.cause = property;
        watched.properties = 1U << property | 1;
        judged.items = (Tccp__Log__HealthItem *[]){&first, &first, &first, &first, &first, &first};
        judged.n_items = property + 1;
        for (size_t i = 0; i < ARRAY_SIZE(messages); i++) {
            assert_int_equal(message_level(messages[i]), property == PROPERTY_COVERT ? 6 : 5);
        }
    }
}
