//! Finds the node for each request, and keeps a connection to it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use codec::{ApiVersion, ErrorCode, MessageKind, MessageSpec, decode_frame};
use messages::owned::metadata_response::MetadataResponseBroker;
use messages::owned::{ApiVersionsRequest, ApiVersionsResponse, MetadataRequest, MetadataResponse};
use messages::owned::{Message as _, Request};

use super::admin;
use super::call::{Answered, CallError, Caller, Error, NotSent, Outgoing, Route};
use super::node::{Node, timeout_for};
use crate::interrupt::{Urgency, pause};
use crate::output::verbose;
use crate::wire::header::Header;
use crate::wire::quota::Quota;

/// A client of a cluster, for one thread.
///
/// It reaches the nodes at the addresses that they advertise. A cluster of one node gets all requests at the bootstrap
/// address, because its port may be mapped.
#[derive(Debug)]
pub struct Driver {
    bootstrap: Vec<Link>,
    /// The host and port of each node, as the last Metadata response lists them.
    listed: BTreeMap<i32, (String, i32)>,
    links: BTreeMap<(String, i32), Link>,
    /// The node id of each known leader and coordinator.
    places: BTreeMap<Route, i32>,
    /// When every wait ends. Without it, each API has its own timeout.
    pub deadline: Option<Instant>,
    /// The node to which the last request was routed, if that is known.
    pub last_node: Option<i32>,
}

impl Driver {
    /// Creates a client that asks the first of these nodes that it can reach for the others.
    pub fn new(bootstrap: Vec<Node>) -> Driver {
        let (listed, links, places) = Default::default();
        Driver {
            bootstrap: bootstrap.into_iter().map(Link::new).collect(),
            listed,
            links,
            places,
            deadline: None,
            last_node: None,
        }
    }

    /// Returns the id of the node that serves a route, or `None` if any node does.
    pub fn node_for(&mut self, to: &Route) -> Result<Option<i32>, Error> {
        if let Some(node) = self.places.get(to) {
            return Ok(Some(*node));
        }
        let node = match to {
            Route::Any => return Ok(None),
            // The look-up also makes a new broker create the coordinator's topic.
            Route::Group(_) | Route::Transaction(_) => admin::coordinator(self, to)?,
            _ if self.listed.len() == 1 => return Ok(None),
            Route::Leader(topic, index) => admin::leader(self, topic, *index)?,
            // Under KRaft, any node forwards the request.
            Route::Controller => match admin::metadata(self, Some(&[]))?.controller_id {
                node @ 0.. => node,
                _ => return Ok(None),
            },
        };
        if !self.listed.contains_key(&node) {
            admin::metadata(self, Some(&[]))?;
        }
        verbose(format_args!("{to:?} is at node {node}"));
        self.places.insert(to.clone(), node);
        Ok(Some(node))
    }

    /// Returns a client for each node of the cluster, by id. Each sends its unrouted requests only to that node.
    pub fn at_each_node(&mut self) -> Result<BTreeMap<i32, Result<Driver, NotSent>>, Error> {
        let nodes = admin::metadata(self, Some(&[]))?.brokers;
        let at = |node: MetadataResponseBroker| {
            let sibling = self.bootstrap[0].node.sibling(&node.host, node.port);
            let sibling = sibling.map_err(|why| NotSent::Unreachable(node.node_id, format!("{}: {why}", node.host)));
            (node.node_id, sibling.map(|sibling| Driver::new(vec![sibling])))
        };
        Ok(nodes.into_iter().map(at).collect())
    }

    /// Looks its nodes up again, at the next bootstrap node. One that is cut off keeps naming itself.
    pub fn ask_another(&mut self) {
        self.reroute();
        let count = self.bootstrap.len().min(1);
        self.bootstrap.rotate_left(count);
    }

    /// Sends all requests on one connection before it reads a response. With an error, none was sent. The error codes in
    /// the responses are left to the caller.
    pub fn pipeline<R: Request>(
        &mut self,
        preferred: i16,
        to: &Route,
        requests: &[R],
    ) -> Result<Vec<Result<R::Response, CallError>>, NotSent> {
        let deadline = self.deadline;
        let link = match self.choose_node(to)? {
            Some(node) => self.link(node)?,
            None => &mut self.bootstrap[0],
        };
        let encode = &|version| requests[0].encode(version);
        let first = Outgoing { key: R::KEY, api: R::API, versions: R::VERSIONS, preferred, encode };
        let version = link.prepare(&first, deadline)?;
        let sent = Vec::from_iter(requests.iter().map(|one| link.post(R::API, version, &one.encode(version)?)));
        let read = |frame: Result<Vec<u8>, NotSent>| {
            Answered { version, body: link.response(R::API, version, &frame?, deadline)? }.decode::<R>()
        };
        Ok(sent.into_iter().map(read).collect())
    }

    /// Returns the node for the next request, or `None` if a bootstrap address will do.
    fn choose_node(&mut self, to: &Route) -> Result<Option<i32>, NotSent> {
        let node = self.node_for(to);
        let only = self.listed.keys().next().copied().filter(|_| self.listed.len() == 1);
        self.last_node = node.as_ref().ok().and_then(|node| node.or(only));
        Ok(node.map_err(|error| NotSent::Before(error.into()))?.filter(|_| self.listed.len() > 1))
    }

    fn link(&mut self, node: i32) -> Result<&mut Link, NotSent> {
        let address =
            self.listed.get(&node).ok_or_else(|| NotSent::Unreachable(node, "it is not listed".to_owned()))?;
        if !self.links.contains_key(address) {
            let sibling = self.bootstrap[0].node.sibling(&address.0, address.1);
            let sibling = sibling.map_err(|why| NotSent::Unreachable(node, format!("{}: {why}", address.0)))?;
            self.links.insert(address.clone(), Link::new(sibling));
        }
        Ok(self.links.get_mut(address).expect("it was inserted"))
    }

    /// Tries the bootstrap nodes, and then the listed ones, until one takes the request.
    fn send_to_any(&mut self, request: &Outgoing) -> Result<Answered, CallError> {
        let is_down = |sent: &Result<Answered, CallError>| {
            matches!(
                sent,
                Err(CallError::NotSent(NotSent::NoConnection(_) | NotSent::Before(_) | NotSent::Unreachable(..)))
            )
        };
        let (deadline, mut sent) =
            (self.deadline, Err(NotSent::NoConnection(std::io::ErrorKind::NotFound.into()).into()));
        for _ in 0..self.bootstrap.len() {
            sent = self.bootstrap[0].send(request, deadline);
            // A frozen node uses up the whole timeout, so the next request must start with another.
            if is_down(&sent) || matches!(sent, Err(CallError::Unknown(..))) {
                self.bootstrap.rotate_left(1);
            }
            if !is_down(&sent) {
                return sent;
            }
            if deadline.is_some_and(|deadline| Instant::now() >= deadline) {
                break;
            }
        }
        let others: Vec<i32> = self.listed.keys().copied().filter(|_| self.listed.len() > 1).collect();
        let mut of_others = others.into_iter().map(|node| self.link(node)?.send(request, deadline));
        of_others.find(|sent| !is_down(sent)).unwrap_or(sent)
    }
}

impl Caller for Driver {
    fn send(&mut self, to: &Route, request: &Outgoing) -> Result<Answered, CallError> {
        let deadline = self.deadline;
        let sent = match self.choose_node(to)? {
            Some(node) => self.link(node).map_err(CallError::from).and_then(|link| link.send(request, deadline)),
            None => self.send_to_any(request),
        };
        let answered = sent.inspect_err(|_| self.reroute())?;
        if request.key == MetadataRequest::KEY
            && let Ok(MetadataResponse { brokers, .. }) = MetadataResponse::decode(answered.version, &answered.body)
        {
            self.listed = brokers.into_iter().map(|broker| (broker.node_id, (broker.host, broker.port))).collect();
        }
        Ok(answered)
    }

    fn quota(&mut self) -> Quota {
        self.bootstrap.first().map(|link| link.node.security().quota.clone()).unwrap_or_default()
    }

    fn reroute(&mut self) {
        self.places.clear();
        // A cluster whose other nodes are down lists only one.
        if self.listed.len() == 1 {
            self.listed.clear();
        }
    }
}

/// A node, with the versions and the throttle time that it reported.
#[derive(Debug)]
struct Link {
    node: Node,
    advertised: ApiVersionsResponse,
    correlation_id: i32,
    /// The end of the throttle time that the node asked for (KIP-219).
    quiet_until: Instant,
}

impl Link {
    fn new(node: Node) -> Link {
        Link { node, advertised: ApiVersionsResponse::default(), correlation_id: 0, quiet_until: Instant::now() }
    }

    fn send(&mut self, request: &Outgoing, deadline: Option<Instant>) -> Result<Answered, CallError> {
        let version = self.prepare(request, deadline)?;
        let body = (request.encode)(version).map_err(NotSent::from)?;
        Ok(Answered { version, body: self.exchange(request.api, version, &body, deadline)? })
    }

    /// Waits until the node takes a request, and chooses its version.
    fn prepare(&mut self, request: &Outgoing, deadline: Option<Instant>) -> Result<ApiVersion, NotSent> {
        if self.quiet_until > deadline.unwrap_or_else(|| Instant::now() + timeout_for(request.api)) {
            return Err(NotSent::Throttled(request.api));
        }
        pause(self.quiet_until.saturating_duration_since(Instant::now()));
        if !self.node.is_connected(Duration::ZERO) {
            self.advertised =
                self.versions(deadline).inspect_err(|_| self.node.hang_up()).map_err(|error| match error {
                    Error::Call(CallError::NotSent(why)) => why,
                    error => NotSent::Before(error.into()),
                })?;
        }
        let advertised = self.advertised.api_keys.iter().rfind(|api| api.api_key == request.key.0);
        request.version(advertised.map(|api| (api.min_version, api.max_version)))
    }

    /// Asks a new connection for its versions. A restarted broker may have others.
    fn versions(&mut self, deadline: Option<Instant>) -> Result<ApiVersionsResponse, Error> {
        let body = self.exchange(ApiVersionsRequest::API, ApiVersion(0), &[], deadline)?;
        match ApiVersionsResponse::decode(ApiVersion(0), &body).unwrap_or_default() {
            versions if versions.error_code == ErrorCode::NONE => Ok(versions),
            refusal => Err(Error::Refused(ApiVersionsRequest::API, refusal.error_code)),
        }
    }

    /// Returns the body of a well-formed response to this request. After any other, the connection is closed.
    fn exchange(
        &mut self,
        api: &str,
        version: ApiVersion,
        body: &[u8],
        deadline: Option<Instant>,
    ) -> Result<Vec<u8>, CallError> {
        let sent = self.post(api, version, body)?;
        self.response(api, version, &sent, deadline)
    }

    /// Sends a request, and returns its frame.
    fn post(&mut self, api: &str, version: ApiVersion, body: &[u8]) -> Result<Vec<u8>, NotSent> {
        self.correlation_id = self.correlation_id.wrapping_add(1);
        let key = response_of(api).api_key.expect("it is a response");
        let frame = Header { key, version, correlation_id: self.correlation_id }.request(body);
        self.node.post(&frame, Urgency::Case).map(|()| frame)
    }

    fn response(
        &mut self,
        api: &str,
        version: ApiVersion,
        sent: &[u8],
        deadline: Option<Instant>,
    ) -> Result<Vec<u8>, CallError> {
        let layout =
            definitions::bundled().frame_layout(response_of(api), version).expect("the request has this version");
        let timeout = deadline.map_or_else(|| timeout_for(api), |deadline| Urgency::Case.left(deadline));
        let frame = self.node.response((api, version), sent, timeout)?;
        // A refusal of ApiVersions is sound although it has another version.
        let decoded = decode_frame(&layout, &frame).map_err(|_| NotSent::Unsupported(ApiVersionsRequest::API))?;
        let throttle = decoded.body().get("ThrottleTimeMs").and_then(|time| time.integer()?.try_into().ok());
        self.quiet_until = Instant::now() + Duration::from_millis(throttle.unwrap_or(0));
        Ok(frame[decoded.body_start..].to_vec())
    }
}

fn response_of(api: &str) -> &'static Arc<MessageSpec> {
    definitions::bundled().api(api, MessageKind::Response).expect("the structs are generated from these definitions")
}
