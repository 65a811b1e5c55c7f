package conformance;

import java.util.*;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.server.authorizer.*;

/** A node's authorizer. It lists the ACLs in the metadata log, and changes them by requests to the controller. */
final class AuthorizerPart {
    /** Null if the node has no authorizer. */
    @SuppressWarnings("unchecked")
    static Authorizer of(Node node) throws Exception {
        if (node.settings.originals.getOrDefault("authorizer.class.name", "").equals("")) return null;

        return (Authorizer) new StandIn()
            .on("acls", args -> list(node, (AclBindingFilter) args[0]))
            .on("createAcls", args -> create(node, (List<AclBinding>) args[1]))
            .on("deleteAcls", args -> delete(node, (List<AclBindingFilter>) args[1]))
            .as(Authorizer.class);
    }

    private static List<AclBinding> list(Node node, AclBindingFilter filter) throws Exception {
        return node.metadata.image().acls().acls().values().stream()
            .map(acl -> acl.toBinding())
            .filter(filter::matches)
            .toList();
    }

    private static List<?> create(Node node, List<AclBinding> acls) throws Exception {
        try (Admin admin = controllerAdmin(node)) {
            admin.createAcls(acls).all().get();
        }
        return Collections.nCopies(acls.size(), CompletableFuture.completedFuture(AclCreateResult.SUCCESS));
    }

    private static List<?> delete(Node node, List<AclBindingFilter> filters) throws Exception {
        List<Object> results = new ArrayList<>();
        try (Admin admin = controllerAdmin(node)) {
            for (AclBindingFilter filter : filters) {
                var deleted = admin.deleteAcls(List.of(filter)).all().get().stream()
                    .map(AclDeleteResult.AclBindingDeleteResult::new)
                    .toList();
                results.add(CompletableFuture.completedFuture(new AclDeleteResult(deleted)));
            }
        }
        return results;
    }

    private static Admin controllerAdmin(Node node) throws Exception {
        String protocols = node.settings.originals.get("listener.security.protocol.map").toString();
        if (!protocols.contains("CONTROLLER:PLAINTEXT")) throw Attempt.missingPart("ACLs for a secured controller");

        int port = node.shared.controllerQuorumVotersFuture().get().values().iterator().next().getPort();
        return Admin.create(Map.of("bootstrap.controllers", "localhost:" + port));
    }
}
